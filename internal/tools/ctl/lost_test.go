package ctl

import (
	"bytes"
	"context"
	"errors"
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// hangUp makes the cluster close the connection after reading a request with the key.
func hangUp(cl *kfake.Cluster, key kmsg.Key) {
	cl.ControlKey(int16(key), func(kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		return nil, errors.New("hang up"), true
	})
}

// TestCommandsEndWithoutAnswers checks that commands with an end fail within a multiple of --timeout if the cluster answers every request
// but the essential one.
func TestCommandsEndWithoutAnswers(t *testing.T) {
	for _, c := range []struct {
		name string
		key  kmsg.Key
		args string
		code int
		says string
	}{
		{"produce", kmsg.Produce, "produce t", cli.ExitUnreachable, "no record was written"},
		{"consume to the end", kmsg.Fetch, "consume t -o :end", cli.ExitUnreachable, "read to the end"},
		{"offsets", kmsg.ListOffsets, "consume t -o :end", cli.ExitUnreachable, "read start offsets"},
	} {
		t.Run(c.name, func(t *testing.T) {
			t.Parallel()
			cl, sh := newShell(t, kfake.SeedTopics(1, "t"))
			sh.in = "a\nb\n"
			if r := sh.run(t, "produce", "t"); r.code != 0 {
				t.Fatal(r)
			}
			hangUp(cl, c.key)
			ctx, cancel := context.WithTimeout(t.Context(), 30*time.Second)
			defer cancel()
			sh.ctx = ctx
			if r := sh.run(t, append(strings.Fields(c.args), "--timeout", "1s")...); r.code != c.code || !strings.Contains(r.err, c.says) {
				t.Errorf("%+v, want exit code %d and %q", r, c.code, c.says)
			}
		})
	}
}

// TestFollowersReportSilence checks that a command that follows the cluster reports once that the cluster stopped responding, and once that
// it responds again.
func TestFollowersReportSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		w := waiting{app: &cli.App{Env: &cli.Env{Err: &out, Out: io.Discard}}, contact: metaclient.NewContact()}
		broker := kgo.BrokerMetadata{Host: "10.0.0.1", Port: 9092}
		pass := func(d time.Duration, err error, want string) {
			t.Helper()
			for range int(d / lookInterval) {
				time.Sleep(lookInterval)
				w.contact.OnBrokerE2E(broker, 1, kgo.BrokerE2E{ReadErr: err})
				w.look()
			}
			if got := out.String(); (want == "") != (got == "") || strings.Count(got, "\n") > 1 || !strings.Contains(got, want) {
				t.Errorf("%q, want %q", got, want)
			}
			out.Reset()
		}
		pass(time.Minute, nil, "")
		pass(2*time.Second, syscall.ECONNREFUSED, "") // as during an election
		pass(time.Minute, syscall.ECONNREFUSED, "has not answered for 3s (10.0.0.1:9092: connection refused); waiting for it")
		pass(time.Minute, nil, "answers again")
	})
}
