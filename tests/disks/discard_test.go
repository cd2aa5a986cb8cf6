package disks

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// flipEverywhere restarts all nodes with a flipped bit in their oldest segment of a topic. Other traffic first moves it out of the WAL.
func (r *rig) flipEverywhere(topic string) {
	r.t.Helper()
	r.do("topic create traffic -c retention.bytes=1 -c segment.bytes=16777216")
	if err := r.write("traffic", nil, 3000, 100_000, within); err != nil {
		r.t.Fatal(err)
	}
	var paths []string
	for _, s := range r.Nodes {
		r.await("a segment", func() error {
			if len(r.segments(s, topic)) == 0 {
				return errors.New("there is none")
			}
			return nil
		})
		paths = append(paths, r.segments(s, topic)[0])
	}
	for i, s := range r.Nodes {
		if err := errors.Join(s.Stop(), testcluster.FlipBit(paths[i], 300_000)); err != nil {
			r.t.Fatal(err)
		}
	}
	started := make(chan error, len(r.Nodes))
	for _, s := range r.Nodes {
		go func() { started <- s.TryRestart() }()
	}
	for range r.Nodes {
		if err := <-started; err != nil {
			r.t.Fatal(err)
		}
	}
}

// awaitRefusal waits until a command fails with a message, and returns the match.
func (r *rig) awaitRefusal(line, pattern string) (match string) {
	r.t.Helper()
	r.await(pattern, func() error {
		out, err := r.try(line)
		if match = regexp.MustCompile(pattern).FindString(out); err == nil || match == "" {
			return errors.New(out)
		}
		return nil
	})
	return match
}

const discardWAL = "wal_max_bytes = 268435456\nwrite_once = false\n"

// The same batch of a compacted topic is damaged on all replicas. Exactly the planned offsets are lost, and only with every node up.
func TestDisksDiscardInCompactedTopic(t *testing.T) {
	const discard = "partition discard-damage prices:0 "
	r := start(t, setup{nodes: 3, top: discardWAL})
	r.do("topic create prices -c cleanup.policy=compact -c segment.bytes=1048576 -c min.compaction.lag.ms=3600000")
	if err := r.write("prices", []byte("price"), 800, 10_000, within); err != nil {
		t.Fatal(err)
	}
	r.flipEverywhere("prices")
	r.awaitRefusal("topic trim prices --before 400 --yes", "it is compacted")
	accept := r.awaitRefusal(discard+"--yes", `--accept-data-loss \S+`)

	topics, err := kadm.NewClient(r.client).ListTopics(t.Context(), "prices")
	if err != nil {
		t.Fatal(err)
	}
	follower := int(topics["prices"].Partitions[0].Leader) % len(r.Nodes)
	r.Nodes[follower].Kill()
	r.awaitRefusal(discard+accept, fmt.Sprintf("node %d has not answered", follower+1))
	r.Nodes[follower].Restart()
	r.awaitRefusal(discard+"--yes", "(?s)deleted keys may return.*--accept-data-loss")

	var result struct{ Offsets int }
	if err := json.Unmarshal([]byte(r.do(discard+accept+" -q -o jsonl")), &result); err != nil || result.Offsets < 1 || result.Offsets > 25 {
		t.Fatalf("%d offsets were discarded, want one batch: %v", result.Offsets, err)
	}
	r.awaitHealthy()
	if got := len(strings.Fields(r.do(`consume prices -q -o :end -f %o\n`))); got != 800-result.Offsets {
		t.Errorf("%d of 800 records are left after %d were discarded", got, result.Offsets)
	}
	if err := r.write("prices", []byte("price"), 1, 1, within); err != nil {
		t.Fatal(err)
	}
	if out := r.do(discard + accept); !strings.Contains(out, "unchanged") {
		t.Errorf("the second time: %s", out)
	}
	r.do("config set prices min.compaction.lag.ms=0 --yes")
	r.await("equal replicas", func() error { _, err := r.try("partition verify prices"); return err })
}

// A coordinator meets damage while it loads. After the discard, only the commit in that batch is missing.
func TestDisksDiscardGroupOffsets(t *testing.T) {
	const groups = 200
	r := start(t, setup{nodes: 1, top: discardWAL, kafka: `"offsets.topic.num.partitions" = 1`})
	r.do("topic create orders -p 10")
	admin := kadm.NewClient(r.client)
	commit := func(group string) {
		var offsets kadm.Offsets
		for p := range int32(10) {
			offsets.Add(kadm.Offset{Topic: "orders", Partition: p, At: 1, Metadata: strings.Repeat("m", 2000)})
		}
		r.await("a commit", func() error {
			ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
			defer cancel()
			return admin.CommitAllOffsets(ctx, group, offsets)
		})
	}
	for i := range groups {
		commit(fmt.Sprint("group-", i))
	}
	r.flipEverywhere("__consumer_offsets")
	discard := r.awaitRefusal("status", "partition discard-damage __consumer_offsets:0")
	r.do(discard + " " + r.awaitRefusal(discard, `--accept-data-loss \S+`))
	commit("new")
	r.awaitHealthy()
	if listed, err := admin.ListGroups(t.Context()); err != nil || len(listed) != groups {
		t.Errorf("%d groups, want %d old ones and the new one: %v", len(listed), groups-1, err)
	}
	if !regexp.MustCompile(`discard of damaged records requested.* principal=User:ANONYMOUS .* offsets=\d+-\d+`).MatchString(r.Nodes[0].Log()) {
		t.Error("the log does not say who gave up what")
	}
}
