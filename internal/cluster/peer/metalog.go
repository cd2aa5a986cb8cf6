package peer

import (
	"github.com/chronik-io/chronik/internal/meta/metalog"
)

// Transport carries the messages of the metadata log over a mesh. It implements metalog.Transport.
type Transport struct{ m *Mesh }

// MetalogTransport returns a transport for the metadata log over the mesh.
func MetalogTransport(m *Mesh) *Transport { return &Transport{m: m} }

// Send encodes a message and queues it. The message is dropped if there is no connection or the queue is full.
func (t *Transport) Send(m *metalog.Message) {
	if t.m.out(m.To.NodeID) == nil {
		return // skip the encoding
	}
	t.m.cast(m.To.NodeID, FrameMetalog, metalog.AppendMessage(newFrame(), m))
}

// Deliver sets the receiver of incoming messages. A message is ignored unless its sender is the process at the other end of the connection.
func (t *Transport) Deliver(deliver func(*metalog.Message)) {
	t.m.HandleCast(FrameMetalog, func(from *Hello, payload []byte) {
		m, err := metalog.DecodeMessage(payload)
		switch {
		case err != nil:
			t.m.o.Logger.Warn("metadata log: message dropped", "node", from.Member.NodeID, "error", err)
		case m.From == from.Member && m.FromBoot == from.Boot && m.FromNonce == from.Nonce:
			deliver(m)
		}
	})
}
