package health

import (
	"bytes"
	"slices"

	"vipd/cluster/core/wire"
)

// Some networks drop IP fragments, so a report that exceeds a frame travels in several datagrams. The body of each begins with
// pieceMark, its index and the number of pieces.
const (
	pieceMark   = 0 // begins neither JSON nor gzip
	pieceHeader = 3
	maxPieces   = maxPacked/maxPlain + 1
)

// split returns the datagrams that carry a report.
func split(report wire.Report) []wire.Report {
	chunks := slices.Collect(slices.Chunk(report.Body, maxPlain))
	if len(chunks) <= 1 || len(chunks) > maxPieces {
		return []wire.Report{report}
	}
	pieces := make([]wire.Report, len(chunks))
	for i, chunk := range chunks {
		pieces[i] = report
		pieces[i].Body = append([]byte{pieceMark, byte(i), byte(len(chunks))}, chunk...)
	}
	return pieces
}

// partialReports has the newest report of each node of which some pieces are still missing.
type partialReports map[string]partialReport

type partialReport struct {
	incarnation string
	seq         uint64
	chunks      [][]byte
}

// add returns the whole body of a report once its last piece has arrived, and nil before that.
func (p partialReports) add(m wire.Report) []byte {
	if len(m.Body) <= pieceHeader || m.Body[0] != pieceMark {
		return m.Body
	}
	index, count := int(m.Body[1]), int(m.Body[2])
	partial := p[m.Node]
	if partial.incarnation != m.Incarnation || partial.seq < m.Seq {
		partial = partialReport{incarnation: m.Incarnation, seq: m.Seq, chunks: make([][]byte, min(count, maxPieces))}
		p[m.Node] = partial
	}
	if partial.seq != m.Seq || count != len(partial.chunks) || index >= count {
		return nil
	}
	partial.chunks[index] = m.Body[pieceHeader:]
	if slices.ContainsFunc(partial.chunks, func(chunk []byte) bool { return chunk == nil }) {
		return nil
	}
	delete(p, m.Node)
	return bytes.Join(partial.chunks, nil)
}
