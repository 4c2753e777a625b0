package world

import (
	"context"

	"vipd/cluster"
	"vipd/cluster/api"
)

// Command sends a command to a host's node, like vipctl. The scenario fails if the command is rejected.
func (w *World) Command(at *Host, what string, command func(context.Context, *cluster.Node) error) {
	node := at.Node()
	if node == nil {
		w.Fail("%s at %s: no daemon runs there", what, at.Name)
	}
	w.note("an operator at %s: %s", at.Name, what)
	ctx, cancel := context.WithTimeout(context.Background(), settleTimeout)
	defer cancel()
	if err := command(ctx, node); err != nil {
		w.Fail("%s at %s: %v", what, at.Name, err)
	}
}

// Move moves a group to a host.
func (w *World) Move(group string, to *Host) {
	w.Command(to, "move "+group+" to "+to.Name, func(ctx context.Context, node *cluster.Node) error {
		_, err := api.Call(ctx, node, api.MoveRequest{Group: group, Node: to.Name})
		return err
	})
}

// Reinstall removes a host from the cluster, and lets it join again with the same name and an empty disk. The
// operator asks another host for that.
func (w *World) Reinstall(h, at *Host) {
	h.Wipe()
	w.Command(at, "remove "+h.Name, func(ctx context.Context, node *cluster.Node) error {
		_, err := api.Call(ctx, node, api.RemoveRequest{Node: h.Name, Force: true})
		return err
	})
	token := w.token(at)
	h.Start()
	w.joinWith(h, token)
}

// token returns a new join token, made at a member.
func (w *World) token(at *Host) (text string) {
	w.Command(at, "token", func(ctx context.Context, node *cluster.Node) error {
		token, err := api.Call(ctx, node, api.TokenRequest{})
		text = token.Token
		return err
	})
	return text
}

func (w *World) joinWith(h *Host, token string) {
	w.Command(h, "join", func(ctx context.Context, node *cluster.Node) error {
		_, err := api.Call(ctx, node, api.JoinRequest{Token: token})
		return err
	})
}
