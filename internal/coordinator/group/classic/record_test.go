package classic

import (
	"reflect"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/coordinator/statelog"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestGroupRecord(t *testing.T) {
	g := New("g", nil, statelog.NewJournal(nil, 0, time.UnixMilli(17)), nil)
	g.generation, g.protocol = 3, "range"
	g.add(&member{id: "a", instanceID: "i", client: Client{"c", "/h"}, protocols: []Protocol{{Name: "range", Metadata: []byte("sub")}},
		sessionTimeout: time.Second, rebalanceTimeout: time.Minute}, "consumer")
	var v kmsg.GroupMetadataValue
	if err := v.ReadFrom(g.encode(map[string][]byte{"a": []byte("data")})); err != nil {
		t.Fatal(err)
	}
	protocol, leader, instance := "range", "a", "i"
	want := kmsg.GroupMetadataValue{Version: 3, ProtocolType: "consumer", Generation: 3, Protocol: &protocol, Leader: &leader,
		CurrentStateTimestamp: 17, Members: []kmsg.GroupMetadataValueMember{{MemberID: "a", InstanceID: &instance, ClientID: "c", ClientHost: "/h",
			RebalanceTimeoutMillis: 60000, SessionTimeoutMillis: 1000, Subscription: []byte("sub"), Assignment: []byte("data")}}}
	if !reflect.DeepEqual(v, want) {
		t.Errorf("got %+v\nwant %+v", v, want)
	}
}

func TestSubscribedTopics(t *testing.T) {
	for _, c := range []struct {
		b    string
		want int
		ok   bool
	}{
		{"\x00\x01\x00\x00\x00\x02\x00\x01a\x00\x01b\xff\xff\xff\xff", 2, true}, {"\x00\x01\x00\x00\x00\x00\xff\xff\xff\xff", 0, true}, {"", 0, false}, {"\x00\x00\xff\xff\xff\xff", 0, false},
		{"\x00\x00\x7f\xff\xff\xff\x00\x01a", 1, false}, {"\x00\x00\x00\x00\x00\x01\xff\xff", 0, false},
	} {
		into := map[string]struct{}{}
		if ok := subscribedTopics([]byte(c.b), into); ok != c.ok || len(into) != c.want {
			t.Errorf("%q: %v, %d topics", c.b, ok, len(into))
		}
	}
}
