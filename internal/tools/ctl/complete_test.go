package ctl

import (
	"net"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// offered runs a completion until it offers something. On a busy machine the cluster may miss cli.CompletionDeadline.
func (s shell) offered(t *testing.T, args ...string) (r result) {
	t.Helper()
	poll.True(t, 20*time.Second, "a completion", func() bool {
		r = s.run(t, args...)
		return r.code != 0 || !strings.HasPrefix(r.out, ":")
	})
	return r
}

// TestCompletionOffersNothingFromASilentCluster completes names from a cluster that accepts connections and never answers.
func TestCompletionOffersNothingFromASilentCluster(t *testing.T) {
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			defer conn.Close()
		}
	}()
	sh := shell{addrs: []string{l.Addr().String()}}
	for _, args := range []string{"topic describe", "group describe", "cluster drain", "config get", "operation show", "partition move --from", "partition move orders --replicas", "group seek g",
		"group seek g --to-group", "consume orders -g", "rollback --by", "metadata show", "metadata history", "txn describe"} {
		r := sh.run(t, append(append([]string{"__complete"}, strings.Fields(args)...), "")...)
		if r.code != 0 || !strings.HasPrefix(r.out, ":") || strings.Contains(strings.ToLower(r.err), "error") {
			t.Errorf("%s: %+v", args, r)
		}
	}
}

// TestCompletionOffersWhatFits checks the values of flags and arguments, also after other arguments.
func TestCompletionOffersWhatFits(t *testing.T) {
	cl, sh := newShell(t, kfake.SeedTopics(1, "orders", metaclient.MetadataTopic))
	addNodes(t, cl, 5)
	c := clientOf(t, sh)
	commit(t, c, "billing", "orders", 0)
	commit(t, c, "audit", "orders", 0)
	openTransaction(t, c, "payments-1")
	writeLog(t, sh.addrs)
	by := metadata.Author{Principal: "User:anna", Address: "10.0.0.7"}
	ev := &metadata.ConfigChanged{Resource: metadata.ResourceTopic, Name: "orders", Set: map[string]string{"retention.ms": "2000"}}
	r := &kgo.Record{Topic: metaclient.MetadataTopic, Key: []byte(ev.Key()), Value: metadata.AppendEventAt(nil, ev, 1, &by), Headers: []kgo.RecordHeader{{Key: "type", Value: []byte("event")}}}
	if err := c.Kafka().ProduceSync(t.Context(), r).FirstErr(); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ line, prefix, want string }{
		{"partition move orders --from", "", "0 5 :4"},
		{"partition move orders --from 0 --to", "", "0 5 :4"},
		{"partition move orders --replicas", "", "0 5 :6"},
		{"partition move orders --replicas", "5,", "5,0 :6"},
		{"group seek billing --to-group", "", "audit :4"},
		{"consume orders -g", "", "audit billing :4"},
		{"txn describe", "", "payments-1 :4"},
		{"metadata show", "", "broker/1 cluster config/topic/orders topic/orders voters :4"},
		{"metadata history", "partition/", "partition/orders/0 :4"},
		{"rollback --by", "", "User:anna :4"},
		{"cluster rollback --only", "sa", "safe :6"},
		{"rollback --only", "safe,retention.m", "safe,retention.ms :6"},
		{"rollback --only", "topic/o", "topic/orders :6"},
		{"rollback --reason", "", ":4"},
		{"rollback --apply", "", ":0"},
	} {
		run := sh.offered
		if strings.HasPrefix(tt.want, ":") { // no names
			run = sh.run
		}
		r := run(t, append(append([]string{"__complete"}, strings.Fields(tt.line)...), tt.prefix)...)
		if got := strings.Join(strings.Fields(r.out), " "); r.code != 0 || got != tt.want {
			t.Errorf("%s %q: %q, want %q", tt.line, tt.prefix, got, tt.want)
		}
	}
}

func TestCompletionWritesNoErrorOutput(t *testing.T) {
	if r := (shell{}).run(t, "__complete", "top"); !strings.HasPrefix(r.out, "topic") || r.err != "" {
		t.Errorf("%+v", r)
	}
}
