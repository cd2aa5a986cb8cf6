package bench

import (
	"bytes"
	"encoding/json"
	"os"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

func TestSweep(t *testing.T) {
	cl := newCluster(t)
	t.Chdir(t.TempDir())
	args := []string{"sweep", "message-size=100,1KiB", "--rounds", "2", "--concurrency", "8", "-b", cl.ListenAddrs()[0], "-o", "json", "--save", "sizes.html", "--messages", "200"}
	code, out, errOut := tool(t, args...)
	var s Sweep
	if err := json.Unmarshal([]byte(out), &s); err != nil || code != 0 {
		t.Fatalf("exit code %d, %v, %s", code, err, errOut)
	}
	if len(s.Points) != 2 || len(s.Points[0].Runs) != 2 || s.Points[0].Runs[0].Load.MessageSize != 100 || s.Points[1].Runs[1].Load.MessageSize != 1024 || s.Points[1].PerSecond == 0 {
		t.Errorf("%+v", s.Points)
	}
	first, last := s.Points[0].Runs, s.Points[1].Runs
	if !first[0].Started.Before(last[0].Started) || !last[1].Started.Before(first[1].Started) {
		t.Error("the second round is not in reverse order")
	}
	if page, err := os.ReadFile("sizes.html"); err != nil || !bytes.Contains(page, []byte("1KiB")) {
		t.Errorf("%v, %s", err, page)
	}
	noLeftovers(t, cl)
}

// TestSweepGoesOn checks that a failed run does not end a sweep, and decides the exit code.
func TestSweepGoesOn(t *testing.T) {
	cl := newCluster(t)
	created := 0
	cl.ControlKey(int16(kmsg.CreateTopics), func(kreq kmsg.Request) (kmsg.Response, error, bool) {
		cl.KeepControl()
		if created++; created != 2 {
			return nil, nil, false
		}
		rt := kmsg.NewCreateTopicsResponseTopic()
		rt.Topic, rt.ErrorCode = kreq.(*kmsg.CreateTopicsRequest).Topics[0].Topic, 44 // POLICY_VIOLATION
		resp := kreq.ResponseKind().(*kmsg.CreateTopicsResponse)
		resp.Topics = append(resp.Topics, rt)
		return resp, nil, true
	})
	code, out, _ := tool(t, append([]string{"sweep", "partitions=1,2,3", "-b", cl.ListenAddrs()[0]}, quick...)...)
	if code != cli.ExitFailed || !strings.Contains(out, "POLICY_VIOLATION") || created != 3 {
		t.Errorf("exit code %d, %d topics, %s", code, created, out)
	}
}

func TestSweepOutputs(t *testing.T) {
	s := &Sweep{Parameter: "concurrency"}
	for i, value := range []string{"1", "8", "64"} {
		a, b := sample(2*i, float64(1000*(i+1)), float64(i+1)), sample(2*i+1, float64(1200*(i+1)), float64(i+1))
		b.Verdicts = []Verdict{{verdictSteady, i == 2, "NOT STEADY"}}
		s.Points = append(s.Points, SweepPoint{Value: value, Runs: []*Report{a, b}})
		s.Points[i].summarize()
	}
	for _, f := range []cli.Format{textFormat, cli.CSV, htmlFormat, benchFormat} {
		var b bytes.Buffer
		if err := s.write(&b, f, cli.Style{}); err != nil {
			t.Fatal(err)
		}
		golden(t, "sweep-"+string(f), b.String())
	}
	var b bytes.Buffer
	s.Parameter = "batch-bytes"
	if err := s.write(&b, benchFormat, cli.Style{}); err != nil || !strings.Contains(b.String(), "/batch-bytes=64-") {
		t.Errorf("the names do not distinguish the values: %v\n%s", err, &b)
	}
}

func TestSweepRefuses(t *testing.T) {
	for _, c := range []struct{ args, says string }{
		{"", "takes one parameter"},
		{"concurrency", "takes one parameter"},
		{"concurency=1,2", "next: chronik-bench sweep concurrency=1,2"},
		{"duration=1s", "cannot be varied"},
		{"concurrency=1,x", `"x" is not a whole number`},
		{"concurrency=1,8 --concurrency 3", "exclude each other"},
		{"partitions=1,8 --topic perf", "each value needs a new topic"},
		{"keys=1,1000", "without --keyed"},
		{"transaction-records=1,10", "without --mode transactions"},
		{"max-outstanding=1,10", "without --rate or --async"},
		{"concurrency=4,0", "must be from 1"},
		{"concurrency=1 --rounds 0", "--rounds 0"},
		{"concurrency=1 --save x.hlog", "has no histograms"},
	} {
		code, _, errOut := tool(t, append([]string{"sweep", "-b", "127.0.0.1:1"}, strings.Fields(c.args)...)...)
		if code != cli.ExitUsage || !strings.Contains(errOut, c.says) {
			t.Errorf("%s: exit code %d, %q, want %q", c.args, code, errOut, c.says)
		}
	}
}
