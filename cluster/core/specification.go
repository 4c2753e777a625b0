package core

import (
	"context"
	"fmt"
	"time"

	"vipd/cluster/core/signing"
	"vipd/cluster/core/state"
	"vipd/cluster/loop"
)

// Specification returns the specification on which this node acts, or would with a quorum. It fails instead of returning
// an empty one that only reflects this node's ignorance, because an operator might apply or back up that.
func (c *Core) Specification() (state.Specification, error) {
	view := c.View()
	if view.SpecIndex != 0 {
		return view.Specification(), nil
	}
	switch accepted := c.verifier.Accepted(); {
	case accepted.Index != 0: // The view is empty after a start, until there is a leader.
		return accepted, nil
	case view.Rejected != nil:
		return state.Specification{}, fmt.Errorf("%s has no specification: it has rejected the cluster's because %s; "+
			"review the output of `vipctl get --rejected`, and pass it to `vipctl apply` if it is right",
			c.Self.Node, view.Rejected.Reason)
	case !c.Self.IsRegisteredIn(view):
		return state.Specification{}, fmt.Errorf("%s has not received the cluster's specification yet; "+
			"try again when `vipctl status` shows a quorum, or on another node", c.Self.Node)
	}
	return view.Specification(), nil
}

// signIfUnsigned signs a specification that this host has accepted without a signature. It returns when the cluster's
// specification has one, or when ctx ends.
func (c *Core) signIfUnsigned(ctx context.Context) error {
	if c.Keyring.IsWitness() || c.verifier.Accepted().Signature.Serial != 0 {
		return nil
	}
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	loop.Run(ctx, loop.Subscribe(c.Raft.Commits().Later()), func() time.Duration {
		switch view := c.View(); {
		case view.Signature.Serial != 0:
			cancel()
		case signing.IsUnsigned(view) && c.Self.IsRegisteredIn(view): // Before that, the log may have a newer one.
			if err := c.Signer.SignFirst(ctx); err != nil {
				c.Log.Debug("cannot sign the specification", "error", err)
				return loop.UntilTick()
			}
		}
		return loop.UntilWoken
	})
	return nil
}
