package wiring

import "vipd/cluster/core/promise"

// receive passes datagrams to the components, and drops those that it cannot parse.
func (m *Member) receive(datagrams [][]byte) {
	var messages []promise.Message
	for _, data := range datagrams {
		message, err := promise.ParseMessage(data)
		if err != nil {
			m.Log.Debug("ignored a datagram", "error", err)
			continue
		}
		messages = append(messages, message)
	}
	if len(messages) == 0 {
		return
	}
	m.Lease.Receive(messages...) // This comes first, so that no renewal waits for a report to be decoded.
	for _, message := range messages {
		switch message := message.(type) {
		case promise.ReportMessage:
			m.Reports.Receive(message)
		case promise.RenewMessage:
			m.outages.Renewal(message.Node)
		}
	}
	m.udpProbe.Receive(messages)
}
