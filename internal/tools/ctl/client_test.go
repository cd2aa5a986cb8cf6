package ctl

import (
	"net/netip"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
)

// All nodes report the same clients. Then one node is too old to know the request, and one is down.
func TestClientList(t *testing.T) {
	cl, sh := newChronikShell(t, func(req kmsg.Request) kmsg.Response {
		resp := req.ResponseKind()
		if r, ok := resp.(*chronikapi.ListClientsResponse); ok {
			r.WindowMs, r.Clients = 5000, []chronikapi.ClientLoad{
				{User: "User:ben", Address: "10.0.0.2", Others: true, Requests: 500, Connections: 500},
				{User: "User:anna", ClientID: "a b\x1b[2J\n", Address: "10.0.0.1", Software: "kcat 1.7", Requests: 50, BytesIn: 50 << 20, ThrottledMs: 2500,
					Errors: 5, LastError: kerr.MessageTooLarge.Code, Topics: []chronikapi.TopicLoad{{Name: "orders", BytesIn: 50 << 20}}, MoreTopics: true}}
		}
		return resp
	}, kfake.SeedTopics(1, "orders"))
	addNodes(t, cl, 5)
	var text string
	for _, format := range []string{"wide", "json", "name"} {
		r := sh.run(t, "client", "list", "-o", format)
		if r.code != 0 {
			t.Errorf("%+v", r)
		}
		text += r.out + r.err
	}
	ctltest.Golden(t, "client-list", strings.ReplaceAll(text, sh.addrs[0], "ADDRESS"))

	_, old := newShell(t)
	cl.ControlKey(int16(kmsg.DescribeCluster), func(req kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		resp := req.ResponseKind().(*kmsg.DescribeClusterResponse)
		resp.Brokers = []kmsg.DescribeClusterResponseBroker{brokerAt(t, 1, sh.addrs[0]), brokerAt(t, 2, old.addrs[0]), {NodeID: 3, IsFenced: true}}
		return resp, nil, true
	})
	r := sh.run(t, "client", "list")
	if r.code != 5 || !strings.Contains(r.out, "10.0 MiB") || !strings.Contains(r.err, "node 2 is missing: it runs an earlier release; node 3 is missing: it is down") {
		t.Errorf("%+v", r)
	}
}

func brokerAt(t *testing.T, id int32, address string) kmsg.DescribeClusterResponseBroker {
	t.Helper()
	at, err := netip.ParseAddrPort(address)
	if err != nil {
		t.Fatal(err)
	}
	return kmsg.DescribeClusterResponseBroker{NodeID: id, Host: at.Addr().String(), Port: int32(at.Port())}
}
