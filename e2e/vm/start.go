package vm

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"testing"
)

// Machine is a virtual machine that runs concurrently with the test that started it.
type Machine struct{ machine }

// Start boots a machine like [Run], but returns immediately. The machine runs until the test ends. If the test fails,
// Start prints the tail of the machine's output.
func Start(t *testing.T, o Options) *Machine {
	t.Helper()
	m := prepare(t, o)
	ctx, cancel := context.WithCancel(context.Background())
	done := make(chan struct{})
	var output []string
	go func() {
		defer close(done)
		if err := m.run(ctx, func(line string) { output = append(output, line) }); ctx.Err() == nil {
			output = append(output, fmt.Sprintf("the machine stopped unexpectedly: %v", err))
		}
	}()
	t.Cleanup(func() {
		cancel()
		<-done
		if t.Failed() {
			for _, line := range output[max(0, len(output)-100):] {
				t.Log(line)
			}
			t.Logf("last lines of the machine's console:\n%s", m.console())
		}
	})
	return &Machine{m}
}

// Pause stops the machine and all its clocks, as a snapshot does.
func (m *Machine) Pause() error { return m.command("stop") }

// Resume undoes Pause.
func (m *Machine) Resume() error { return m.command("cont") }

// command executes a QMP command; see docs/interop/qmp-spec.rst in QEMU.
func (m *Machine) command(name string) error {
	conn, err := net.Dial("unix", m.controlFile())
	if err != nil {
		return fmt.Errorf("%s the machine: %w", name, err)
	}
	defer conn.Close()
	decoder := json.NewDecoder(conn)
	for _, execute := range []string{"qmp_capabilities", name} {
		if _, err := fmt.Fprintf(conn, "{\"execute\": %q}\n", execute); err != nil {
			return fmt.Errorf("%s the machine: %w", name, err)
		}
		if err := readResponse(decoder); err != nil {
			return fmt.Errorf("%s the machine: %s: %w", name, execute, err)
		}
	}
	return nil
}

// readResponse reads QMP messages until the response to a command arrives, skipping greetings and events.
func readResponse(decoder *json.Decoder) error {
	for {
		var message struct{ Return, Error json.RawMessage }
		if err := decoder.Decode(&message); err != nil {
			return err
		}
		if message.Error != nil {
			return errors.New(string(message.Error))
		}
		if message.Return != nil {
			return nil
		}
	}
}
