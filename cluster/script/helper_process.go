package script

import (
	"encoding/json"
	"fmt"
	"io"
	"os/exec"
	"sync"
	"time"
)

// helperProcess is a connection to one helper process.
type helperProcess struct {
	exited chan struct{} // closed when the process has ended
	end    string        // how it has ended; valid once exited is closed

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
	return newHelperProcess(input, output, func() string {
		_ = cmd.Process.Kill() // in case the process is alive but wrote garbage
		_ = cmd.Wait()
		return cmd.ProcessState.String()
	}), nil
}

// newHelperProcess reads a process's responses until its output ends. It then calls reap, which says how the process has ended.
func newHelperProcess(input io.Writer, output io.Reader, reap func() string) *helperProcess {
	p := &helperProcess{exited: make(chan struct{}), requests: json.NewEncoder(input), pending: map[uint64]chan response{}}
	go p.receive(output, reap)
	return p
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
func (p *helperProcess) receive(output io.Reader, reap func() string) {
	responses := json.NewDecoder(output)
	for {
		var r response
		if responses.Decode(&r) != nil {
			break
		}
		p.deliver(r)
	}
	p.end = reap()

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
	message := fmt.Sprintf("the process that runs scripts has ended (%s)", p.end)
	return response{Failure: &failure{Message: message, Status: -1}}
}
