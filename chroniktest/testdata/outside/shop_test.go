// Package shop stands for an application that imports chroniktest.
package shop

import (
	"context"
	"fmt"
	"os"
	"runtime"
	"runtime/pprof"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/chroniktest"
)

const tests = 20

// TestMain fails if a goroutine outlives the tests. Those that are ending get a moment.
func TestMain(m *testing.M) {
	before := runtime.NumGoroutine()
	code := m.Run()
	for end := time.Now().Add(2 * time.Second); runtime.NumGoroutine() > before; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			fmt.Println("goroutines have leaked")
			_ = pprof.Lookup("goroutine").WriteTo(os.Stdout, 1)
			os.Exit(1)
		}
	}
	os.Exit(code)
}

func TestShop(t *testing.T) {
	var started sync.WaitGroup // so that all clusters run at the same time
	started.Add(tests)
	for i := range tests {
		t.Run(fmt.Sprint(i), func(t *testing.T) {
			t.Parallel()
			arrive := sync.OnceFunc(started.Done)
			defer arrive()
			nodes := 1
			if i%10 == 0 {
				nodes = 3
			}
			cluster := chroniktest.Start(t, chroniktest.Nodes(nodes), chroniktest.Topic("orders", 3))
			arrive()
			started.Wait()

			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
			defer cancel()
			client, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...), kgo.MetadataMinAge(100*time.Millisecond))
			if err != nil {
				t.Fatal(err)
			}
			defer client.Close()
			if err := client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte(t.Name())}).FirstErr(); err != nil {
				t.Fatal(err)
			}
			cluster.StopNode(t, 1)
			cluster.StartNode(t, 1)
			consumer, err := kgo.NewClient(kgo.SeedBrokers(cluster.Addrs()...), kgo.ConsumeTopics("orders"), kgo.ConsumerGroup("shop"))
			if err != nil {
				t.Fatal(err)
			}
			defer consumer.Close()
			fetches := consumer.PollFetches(ctx)
			if got := fetches.Records(); len(got) != 1 || string(got[0].Value) != t.Name() {
				t.Errorf("read %v, errors %v", got, fetches.Errors())
			}
		})
	}
}
