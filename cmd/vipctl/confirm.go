package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
	"vipd/cluster/spec"
)

func pruneFlag(cmd *cobra.Command, prune *bool) {
	cmd.Flags().BoolVar(prune, "prune", false, "remove served addresses without asking")
}

// callToChange is call for a request that changes the specification. If the daemon refuses to remove served addresses, it asks
// on the terminal, and repeats the request with prune and revision set; both point into *r. file is the command's input.
//
// If prune is set from the start, that is the answer. The daemon still gets it only after a refusal, because the daemon that
// keeps running during an upgrade may not know the field.
func callToChange[R api.Request[Out], Out any](
	ctx context.Context, c *ctl, r *R, prune *bool, revision **uint64, file string,
) (Out, error) {
	isConfirmed := *prune
	*prune = false
	out, err := call(ctx, c, *r)
	removal, isRemoval := errors.AsType[*api.RemovalError](err)
	if !isRemoval {
		return out, err
	}
	if isConfirmed {
		*prune = true
		return call(ctx, c, *r)
	}
	fmt.Fprint(c.stderr, removal.Diff)
	answers := c.stdin
	if file == "-" && isTerminal(c.stderr) {
		// Standard input has been used up, as in `vipctl get | sed ... | vipctl apply -f -`.
		if terminal, err := os.Open("/dev/tty"); err == nil {
			defer terminal.Close()
			answers = terminal
		}
	}
	if !isTerminal(answers) {
		return out, err
	}
	if !c.confirm(ctx, answers, "Stop serving "+spec.ListAddresses(removal.Addresses)+"?") {
		return out, errors.New("nothing was changed")
	}
	*prune = true
	*revision = &removal.Revision
	return call(ctx, c, *r)
}

func isTerminal(stream any) bool {
	columns, _ := terminalSize(stream)
	return columns != 0
}

// confirm asks a question on standard error and reports whether the answer is yes. The end of the input and an
// interrupt mean no.
func (c *ctl) confirm(ctx context.Context, answers io.Reader, question string) bool {
	fmt.Fprint(c.stderr, question, " [y/N] ")
	answer := readLine(ctx, answers)
	if !isTerminal(answers) || !strings.HasSuffix(answer, "\n") {
		fmt.Fprintln(c.stderr) // no terminal has echoed a newline
	}
	return slices.Contains([]string{"y", "yes"}, strings.ToLower(strings.TrimSpace(answer)))
}

// readLine reads one line, including its newline if it has one. It returns "" if ctx ends first, so that Ctrl-C interrupts a
// prompt.
func readLine(ctx context.Context, input io.Reader) string {
	lines := make(chan string, 1)
	go func() { // A read of standard input cannot be canceled. It ends with the process.
		line, _ := bufio.NewReader(input).ReadString('\n')
		lines <- line
	}()
	select {
	case line := <-lines:
		return line
	case <-ctx.Done():
		return ""
	}
}
