package connections

import "github.com/vishvananda/netlink/nl"

// A session sends many netlink requests through one socket.
type session struct {
	protocol int
	socket   *nl.NetlinkSocket
}

func openSession(protocol int) (session, error) {
	socket, err := nl.Subscribe(protocol) // Without groups, this only opens a socket.
	return session{protocol, socket}, err
}

func (s session) execute(request *nl.NetlinkRequest) error {
	request.Sockets = map[int]*nl.SocketHandle{s.protocol: {Socket: s.socket}}
	_, err := request.Execute(s.protocol, 0)
	return err
}

func (s session) close() { s.socket.Close() }
