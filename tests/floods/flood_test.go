//go:build deploy

package floods

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

const (
	// fillWithin bounds the time until a budget refuses or evicts.
	fillWithin = 5 * time.Minute
	// roundsWhenFull is how often the resident starts again while the flood goes on in a full budget.
	roundsWhenFull = 5
)

func TestMain(m *testing.M) { testcluster.Main(m) }

func TestFloods(t *testing.T) {
	image := importImage(t)
	for _, f := range floods {
		t.Run(string(f.kind), func(t *testing.T) { survive(t, image, f) })
	}
	t.Run("all", func(t *testing.T) { survive(t, image, append(floods, metadataStorm)...) })
}

// survive runs some floods against a new node until their budgets are full, and then kills and starts it.
func survive(t *testing.T, image string, some ...flood) {
	n := startNode(t, image)
	wideID := createTopics(t, n)
	round := 0
	resident := func() {
		t.Helper()
		round++
		if err := residentRound(n.kafka, round); err != nil {
			n.mustRun()
			t.Fatalf("round %d of the resident: %v", round, err)
		}
	}
	resident()

	stop := startFloods(t, n, wideID, some)
	defer stop()
	for _, f := range some {
		poll.Until(t, fillWithin, fmt.Sprintf("the budget for %s is full", f.kind), func() error {
			resident()
			if f.kind == "" {
				return nil
			}
			if full, err := n.resists(f.kind); !full {
				return fmt.Errorf("it is not (%v)", err)
			}
			return nil
		})
	}
	for range roundsWhenFull {
		resident()
	}
	stop()
	n.mustRun()
	t.Logf("%d rounds of the resident; peak %s MiB", round, n.peakMiB())

	n.kill()
	n.start()
	resident()
	for _, f := range some {
		poll.Until(t, time.Minute, "status names "+f.advice, func() error {
			if out := n.ctl("status"); !strings.Contains(out, f.advice) {
				return fmt.Errorf("it says:\n%s", out)
			}
			return nil
		})
	}
	n.mustRun()
	t.Logf("peak after the start: %s MiB", n.peakMiB())
}

// createTopics returns the id of the wide topic.
func createTopics(t *testing.T, n *node) [16]byte {
	client, err := kgo.NewClient(kgo.SeedBrokers(n.kafka))
	if err != nil {
		t.Fatal(err)
	}
	defer client.Close()
	admin := kadm.NewClient(client)
	if _, err := admin.CreateTopic(t.Context(), 1, 1, nil, residentTopic); err != nil {
		t.Fatal(err)
	}
	wide, err := admin.CreateTopic(t.Context(), widePartitions, 1, nil, wideTopic)
	if err != nil {
		t.Fatal(err)
	}
	return wide.ID
}

// startFloods sends requests until stop is called. Like a careless application, it ignores the responses.
func startFloods(t *testing.T, n *node, wideID [16]byte, some []flood) (stop func()) {
	ctx, cancel := context.WithCancel(t.Context())
	var senders sync.WaitGroup
	for _, f := range some {
		var sent atomic.Int64
		for range f.clients {
			client, err := kgo.NewClient(kgo.SeedBrokers(n.kafka), kgo.ClientID("flood"))
			if err != nil {
				t.Fatal(err)
			}
			context.AfterFunc(ctx, client.Close)
			for range f.inFlight {
				senders.Go(func() {
					for ctx.Err() == nil {
						if _, err := client.SeedBrokers()[0].Request(ctx, f.request(int(sent.Add(1)), wideID)); err != nil {
							time.Sleep(100 * time.Millisecond)
						}
					}
				})
			}
		}
	}
	return func() {
		cancel()
		senders.Wait()
	}
}
