package kafkaserver

import (
	"testing"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/testkit/pinned"
)

func TestPinnedMessages(t *testing.T) {
	s := pinned.Open(t)
	names, client := []string{"a", "b"}, "client"
	s.Values("bytes of a forwarded request", appendForwardedRequest(nil, &request{key: 19, version: 7, clientID: &client, host: "host"}, []byte("body")))
	s.Values("bytes of a creation", appendForwardedCreation(nil, names),
		appendAuthoredCreation(nil, metadata.Author{ClientID: client, Principal: "User:anna", Address: "host"}, names))
	s.Values("bytes of created topics", appendCreated(nil, []controller.TopicResult{{Name: "a", ID: [16]byte{1}}}))
	s.Values("bytes of a request for producer ids", appendForwardedProducerIDs(nil, 1, 2, 3))
}
