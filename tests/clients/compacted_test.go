package clients

import (
	"fmt"
	"maps"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// TestCompactedTopic verifies that each library reads a compacted topic to its end, across gaps in the offsets, and gets the latest value of
// each key. run.sh makes the server compact often.
func TestCompactedTopic(t *testing.T) {
	const sent, keys = 400, 7
	topic := topicName(t)
	configs := map[string]*string{}
	for k, v := range map[string]string{"cleanup.policy": "compact", "min.cleanable.dirty.ratio": "0.01"} {
		configs[k] = &v
	}
	if _, err := admin(t).CreateTopic(within(t, 30*time.Second), 1, -1, configs, topic); err != nil {
		t.Fatal(err)
	}
	c, err := kgo.NewClient(kgo.SeedBrokers(bootstrap(t)...), kgo.DefaultProduceTopic(topic))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(c.Close)
	want := map[string]string{}
	put := func(key, value string) {
		t.Helper()
		if err := c.ProduceSync(within(t, 30*time.Second), &kgo.Record{Key: []byte(key), Value: []byte(value)}).FirstErr(); err != nil {
			t.Fatal(err)
		}
		want[key] = value
	}
	for i := range sent {
		put(fmt.Sprint("key", i%keys), fmt.Sprint("value", i))
	}
	left := func() (n int) { // records that are still there
		c.AddConsumePartitions(map[string]map[int32]kgo.Offset{topic: {0: kgo.NewOffset().AtStart()}})
		defer c.RemoveConsumePartitions(map[string][]int32{topic: {0}})
		for last := int64(-1); last < sent-1; {
			f := c.PollFetches(within(t, 30*time.Second))
			if err := f.Err(); err != nil {
				t.Fatal(err)
			}
			f.EachRecord(func(r *kgo.Record) { n, last = n+1, r.Offset })
		}
		return n
	}
	for deadline := time.Now().Add(30 * time.Second); left() > 5*keys; time.Sleep(300 * time.Millisecond) {
		if time.Now().After(deadline) {
			t.Fatal("the topic is not compacted")
		}
	}
	put("end", "1")
	eachLibrary(t, func(t *testing.T, l library) {
		c := l.newConsumer(t, bootstrap(t), topic+"-"+l.name, topic)
		defer c.close()
		got := map[string]string{}
		for ctx := within(t, 60*time.Second); got["end"] == ""; {
			some, err := c.poll(ctx)
			if err != nil {
				t.Fatalf("after %v: %v", got, err)
			}
			for _, m := range some {
				got[m.key] = m.value
			}
		}
		if !maps.Equal(got, want) {
			t.Errorf("read %v, want %v", got, want)
		}
	})
}
