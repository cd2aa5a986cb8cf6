package kafkaserver

import (
	"slices"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
)

func (c *client) listClients(topic string) *chronikapi.ListClientsResponse {
	return c.ask(0, &chronikapi.ListClientsRequest{Topic: topic}).(*chronikapi.ListClientsResponse)
}

func TestListClients(t *testing.T) {
	virtual(t, func(t *testing.T) {
		s := newStack(t, Limits{})
		s.topic(t, "t", 1)
		s.setQuota(t, metadata.QuotaProduce, 1000)
		c, batch := s.dial(t), records(1, 10_500)
		size := int64(len(batch))
		c.introduce("chronik-test")
		c.ask(9, produceRequest("t", -1, map[int32][]byte{0: batch}))
		c.ask(12, fetchRequest("t", 0, map[int32]int64{0: 0}))
		c.ask(9, produceRequest("never", -1, map[int32][]byte{0: []byte("12345")}))
		all := c.listClients("").Clients
		if len(all) != 1 {
			t.Fatalf("%+v", all)
		}
		if l := all[0]; l.User != metadata.Anonymous || l.Connections != 2 || l.Requests != 6 || l.BytesIn != size+5 || l.BytesOut != size || l.Errors != 1 ||
			l.LastError != kerr.UnknownTopicOrPartition.Code || l.ThrottledMs < 500 || l.Software != "chronik-test 1" ||
			!slices.Equal(l.Topics, []chronikapi.TopicLoad{{Name: "t", BytesIn: size, BytesOut: size}}) {
			t.Errorf("%+v", l)
		}
		wantCode(t, "an unknown topic", c.listClients("never").ErrorCode, kerr.UnknownTopicOrPartition)
	})
}

func TestListClientsHidesTopics(t *testing.T) {
	virtual(t, func(t *testing.T) {
		s := newStackWith(t, Limits{}, secured("User:root"))
		c := s.dial(t)
		c.introduce("chronik-test")
		for _, topic := range []string{"orders", "secret"} {
			s.topic(t, topic, 1)
			c.ask(9, produceRequest(topic, -1, map[int32][]byte{0: records(1, 10)}))
		}
		wantCode(t, "without permission", c.listClients("").ErrorCode, kerr.ClusterAuthorizationFailed)
		s.allow(t, metadata.Anonymous, metadata.OpDescribe, metadata.ACLCluster, metadata.ClusterResource)
		s.allow(t, metadata.Anonymous, metadata.OpDescribe, metadata.ACLTopic, "orders")
		for _, topic := range []string{"", "orders"} {
			if all := c.listClients(topic).Clients; len(all) != 1 || len(all[0].Topics) != 1 || all[0].Topics[0].Name != "orders" {
				t.Errorf("topic %q: %+v", topic, all)
			}
		}
		for _, topic := range []string{"secret", "never"} {
			wantCode(t, topic, c.listClients(topic).ErrorCode, kerr.TopicAuthorizationFailed)
		}
	})
}
