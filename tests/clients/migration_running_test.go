//go:build !old

package clients

import (
	"context"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// reaction is what a consumer does when its cluster is replaced. The zero value continues without a missing or repeated record.
type reaction struct {
	repeats bool   // it may deliver records before it learns that it is no member here, and again afterwards
	fails   string // it ends with an error that matches this expression, and must be restarted
	stalls  bool   // it keeps asking for Kafka's topic id, and must be restarted
}

// refusedCommit ends Member.java if it commits before its next heartbeat: it is no member here, and catches nothing.
const refusedCommit = "CommitFailedException"

var reactions = map[string]reaction{
	"java without a group":       {},
	"librdkafka without a group": {},
	"java classic":               {repeats: true},
	"librdkafka classic":         {repeats: true},
	"java consumer":              {repeats: true, fails: "GroupIdNotFoundException|" + refusedCommit},
	"librdkafka consumer":        {repeats: true, fails: "The group id does not exist"},
	"franz-go classic":           {stalls: true},
}

// Consumers are not restarted while their bootstrap address changes from Kafka to Chronik, and Kafka ends. None skips a record or is reset (X9).
func TestMigrationWithoutRestart(t *testing.T) {
	source := startKafka(t)
	address := newAlias(t, source.address)
	consumers := map[string]func(context.Context, *reading) error{}
	for name, g := range groupClients(t) {
		consumers[name] = func(ctx context.Context, r *reading) error { return r.work(ctx, g, address.address) }
	}
	for name, s := range seekers(t) {
		consumers[name+" without a group"] = func(ctx context.Context, r *reading) error {
			return s(ctx, address.address, r.input, make([]int64, migrationPartitions), r.report)
		}
	}
	var promoting, all sync.WaitGroup
	promoting.Add(len(reactions))
	target := bootstrap(t)[0]
	change := sync.OnceFunc(func() {
		promoting.Wait()
		address.target.Store(&target)
		source.kill()
	})
	for name, want := range reactions {
		all.Go(func() { // not t.Parallel, whose limit could keep some from starting
			promoted := sync.OnceFunc(promoting.Done)
			defer promoted()
			t.Run(name, func(t *testing.T) {
				r := newReading(t, source, franz)
				r.keepRunning(want, func(ctx context.Context) error { return consumers[name](ctx, r) }, func() { promoted(); change() })
			})
		})
	}
	all.Wait()
}

// keepRunning promotes the topics of a running consumer, and calls change, which replaces its cluster.
func (r *reading) keepRunning(want reaction, consume func(context.Context) error, change func()) {
	r.write(r.kafka)
	ended := make(chan error, 1)
	stop := background(r.t, func(ctx context.Context) {
		err := consume(ctx)
		if want.fails == "" && err != nil && strings.Contains(err.Error(), refusedCommit) {
			r.t.Log("its commit was refused")
			err = consume(ctx)
		}
		ended <- err
	})
	r.awaitOutput(r.kafka)
	r.mirror()
	r.do("promote", "--all")
	r.write(r.chronik)
	change()
	r.mayRepeat = want.repeats
	switch {
	case want.fails != "":
		select {
		case err := <-ended:
			if err == nil || !regexp.MustCompile(want.fails).MatchString(err.Error()) {
				r.t.Fatalf("want %q: %v", want.fails, err)
			}
		case <-time.After(5 * patience):
			r.t.Fatal("it has not ended")
		}
		r.finish(r.start(consume))
	case want.stalls:
		time.Sleep(5 * idle)
		if v, _ := r.judge(r.chronik); len(v.missing) != migrationBatch {
			r.t.Errorf("it has not stalled: %v", v.err())
		}
		stop()
		r.finish(r.start(consume))
	default:
		r.finish(stop)
		r.must(<-ended)
	}
	fromKafka := func(value string) bool { return delivery([]byte(value)).number < migrationBatch }
	if v, _ := r.judge(r.chronik); slices.ContainsFunc(v.repeated, fromKafka) {
		r.t.Errorf("it has repeated records from Kafka: %v", v.err())
	}
}
