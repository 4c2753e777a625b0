package script

import (
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"sync"
	"time"
)

// helperProcess is the daemon's connection to one helper process.
type helperProcess struct {
	cmd    *exec.Cmd
	exited chan struct{} // closed when the process has been reaped

	writing  sync.Mutex
	requests *json.Encoder

	mu      sync.Mutex
	lastID  uint64
	pending map[uint64]chan response // nil once the process has exited
}

// exitTimeout is how long the helper process may take to exit after its input was closed.
const exitTimeout = 5 * time.Second

// startHelperProcess starts cmd, and reads its responses until it exits.
func startHelperProcess(cmd *exec.Cmd) (*helperProcess, error) {
	input, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	output, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	cmd.Cancel = input.Close
	cmd.WaitDelay = exitTimeout
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	p := &helperProcess{
		cmd:      cmd,
		exited:   make(chan struct{}),
		requests: json.NewEncoder(input),
		pending:  map[uint64]chan response{},
	}
	go p.receive(output)
	return p, nil
}

// send sends a request. The channel yields exactly one response, even if the process dies.
func (p *helperProcess) send(r request) (id uint64, responses <-chan response) {
	result := make(chan response, 1)
	p.mu.Lock()
	p.lastID++
	r.ID = p.lastID
	if p.pending == nil {
		result <- p.deathNotice()
	} else {
		p.pending[r.ID] = result
	}
	p.mu.Unlock()
	p.write(r)
	return r.ID, result
}

// cancel asks the process to terminate the script of an earlier request.
func (p *helperProcess) cancel(id uint64) { p.write(request{ID: id, Cancel: true}) }

func (p *helperProcess) write(r request) {
	p.writing.Lock()
	defer p.writing.Unlock()
	_ = p.requests.Encode(r) // A write fails only if the process has died, which receive reports.
}

// receive delivers responses until the process closes its output. It then reaps the process and fails all pending
// requests.
func (p *helperProcess) receive(output io.Reader) {
	responses := json.NewDecoder(output)
	for {
		var r response
		if responses.Decode(&r) != nil {
			break
		}
		p.deliver(r)
	}
	_ = p.cmd.Process.Kill() // in case the process is alive but wrote garbage
	_ = p.cmd.Wait()         // deathNotice reports the exit status.

	p.mu.Lock()
	defer p.mu.Unlock()
	close(p.exited)
	for _, result := range p.pending {
		result <- p.deathNotice()
	}
	p.pending = nil
}

func (p *helperProcess) deliver(r response) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if result, ok := p.pending[r.ID]; ok {
		delete(p.pending, r.ID)
		result <- r
	}
}

// deathNotice is the response to a request that the process, which has been reaped, did not answer.
func (p *helperProcess) deathNotice() response {
	message := fmt.Sprintf("the process that runs scripts has ended (%v)", p.cmd.ProcessState)
	return response{Failure: &failure{Message: message, Status: -1}}
}
