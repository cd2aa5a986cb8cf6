package wire

import (
	"errors"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Errors that close the connection, as in Kafka.
var (
	ErrBody       = errors.New("malformed request body")
	ErrBodyTooBig = errors.New("request would take too much memory to decode")
)

// RequestForKey returns an empty request, or nil for an unknown key.
func RequestForKey(key int16) kmsg.Request {
	if chronikapi.IsKey(key) {
		return chronikapi.RequestForKey(key)
	}
	return kmsg.RequestForKey(key)
}

// DecodeRequest reads body into req. kmsg's reader is safe only because WalkRequest has validated body before.
func DecodeRequest(req kmsg.Request, body []byte) error {
	if err := req.ReadFrom(body); err != nil {
		return ErrBody
	}
	if m, ok := req.(*kmsg.MetadataRequest); ok && m.Version < 4 {
		m.AllowAutoTopicCreation = true // Kafka's default for versions without the field; kmsg's default is false
	}
	return nil
}
