package kafkaserver

import (
	"slices"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.SASLHandshake, min: 0, max: 1}, (*Server).handleSASLHandshake)
}

// handleSASLHandshake starts the authentication of a client with the mechanism that it has chosen.
func (s *Server) handleSASLHandshake(r *request, req *kmsg.SASLHandshakeRequest) kmsg.Response {
	resp := kmsg.NewPtrSASLHandshakeResponse()
	l := r.conn.login
	if l == nil || r.version == 0 && !l.pending() {
		resp.ErrorCode = kerr.IllegalSaslState.Code // also for clients that authenticate again in a way that cannot be told from other requests
		return resp
	}
	resp.SupportedMechanisms = s.mechanisms(r.conn)
	if !slices.Contains(resp.SupportedMechanisms, req.Mechanism) {
		resp.ErrorCode = kerr.UnsupportedSaslMechanism.Code
		s.stats.failedSASL.Add(1)
		return resp
	}
	l.exchange, l.raw = s.authn.Begin(req.Mechanism, r.host), r.version == 0
	return resp
}
