package command

import (
	"bytes"
	"io"
	"strings"
	"syscall"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// TestFollowersReportSilence checks that a command that follows the cluster reports once that the cluster stopped responding, and once that
// it responds again.
func TestFollowersReportSilence(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var out bytes.Buffer
		w := Waiting{App: &cli.App{Env: &cli.Env{Err: &out, Out: io.Discard}}, Contact: metaclient.NewContact()}
		broker := kgo.BrokerMetadata{Host: "10.0.0.1", Port: 9092}
		pass := func(d time.Duration, err error, want string) {
			t.Helper()
			for range int(d / LookInterval) {
				time.Sleep(LookInterval)
				w.Contact.OnBrokerE2E(broker, 1, kgo.BrokerE2E{ReadErr: err})
				w.Look()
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
