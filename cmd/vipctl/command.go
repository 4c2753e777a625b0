package main

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/cobra"

	"vipd/cluster/api"
	"vipd/cluster/spec"
)

// command makes cmd send the request *r and print the result, which text formats. The positional arguments are stored
// in fields, which point into *r. The words after the command's name in cmd.Use name them.
func command[R api.Request[Out], Out any](
	c *ctl, cmd *cobra.Command, r *R, text func(Out, paint) string, fields ...*string,
) *cobra.Command {
	names := strings.Fields(cmd.Use)[1 : 1+len(fields)]
	cmd.Args = cobra.ExactArgs(len(fields))
	cmd.ValidArgsFunction = c.complete(names...)
	cmd.RunE = func(cmd *cobra.Command, args []string) error {
		for i, arg := range args {
			*fields[i] = arg
		}
		return callAndPrint(cmd.Context(), c, *r, text)
	}
	return cmd
}

// call sends a request to the daemon, prints its progress messages, and returns the result.
func call[Out any](ctx context.Context, c *ctl, r api.Request[Out]) (Out, error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	timeout := time.AfterFunc(c.timeout, func() { cancel(context.DeadlineExceeded) })
	defer timeout.Stop()
	doing := "waiting for vipd to respond"
	client := c.client(func(text string) {
		if text != doing {
			fmt.Fprintln(c.stderr, text)
		}
		doing = text
		if strings.HasPrefix(text, api.WaitingForNetwork) && !c.timeoutFlag.Changed {
			timeout.Reset(spec.MaxAttachTimeout)
		}
	})
	out, err := api.Call(ctx, client, r)
	if err != nil && ctx.Err() != nil {
		if api.IsCommand(r) {
			doing += "; vipd may still complete it: check with `vipctl status`"
		}
		return out, c.unfinished(ctx, doing)
	}
	return out, err
}

// unfinished returns the error for a command that timed out or was interrupted while doing something.
func (c *ctl) unfinished(ctx context.Context, doing string) error {
	if errors.Is(context.Cause(ctx), context.DeadlineExceeded) {
		return fmt.Errorf("timed out after %v (--timeout) while %s", c.timeout, doing)
	}
	return fmt.Errorf("interrupted while %s", doing)
}

// callAndPrint sends a request and prints the result, which text formats.
func callAndPrint[Out any](ctx context.Context, c *ctl, r api.Request[Out], text func(Out, paint) string) error {
	out, err := call(ctx, c, r)
	if err != nil {
		return err
	}
	return c.print(out, func() string { return text(out, paintFor(c.stdout)) })
}

// complete returns the shell completion for positional arguments with the given names. GROUP completes to the cluster's
// groups, NODE to its nodes, and a name such as one|two to its alternatives.
func (c *ctl) complete(names ...string) cobra.CompletionFunc {
	return func(cmd *cobra.Command, args []string, _ string) (found []cobra.Completion, _ cobra.ShellCompDirective) {
		if len(args) >= len(names) {
			return nil, cobra.ShellCompDirectiveNoFileComp
		}
		name := names[len(args)]
		if strings.Contains(name, "|") {
			return strings.Split(name, "|"), cobra.ShellCompDirectiveNoFileComp
		}
		status, _ := call(cmd.Context(), c, api.StatusRequest{}) // after an error there is nothing to suggest
		for _, g := range status.Groups {
			if name == "GROUP" {
				found = append(found, g.Name)
			}
		}
		for _, n := range status.Nodes {
			if name == "NODE" {
				found = append(found, n.Name)
			}
		}
		return found, cobra.ShellCompDirectiveNoFileComp
	}
}
