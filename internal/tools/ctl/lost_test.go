package ctl

import (
	"context"
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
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
