package lease

import "vipd/cluster/core/wire"

// Sender sends datagrams to other nodes. It must not block, and it may lose messages.
type Sender interface {
	Send(to string, message wire.Message)
}

// outbox sends the messages of a step. Those from this node to itself wait for the end of the step, because the state machines
// are not reentrant.
type outbox struct {
	self  string
	peers Sender
	own   []wire.Message
}

func (o *outbox) send(to string, message wire.Message) {
	if to == o.self {
		o.own = append(o.own, message)
		return
	}
	o.peers.Send(to, message)
}

// takeOwn returns the messages that this node has sent to itself since the last call.
func (o *outbox) takeOwn() []wire.Message {
	messages := o.own
	o.own = nil
	return messages
}
