package quota

import (
	"fmt"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// image returns an image with the quotas, by the names of their entities.
func image(t *testing.T, quotas map[string]map[string]string) *metadata.Image {
	t.Helper()
	im := metadata.Empty()
	events := []metadata.Event{&metadata.ClusterFounded{ClusterID: "c", MetadataVersion: metadata.LatestVersion, Founders: []metadata.Voter{{NodeID: 1, DiskID: [16]byte{1}}}}}
	for name, q := range quotas {
		events = append(events, &metadata.ConfigChanged{Resource: metadata.ResourceQuota, Name: name, Set: q})
	}
	for _, ev := range events {
		next, _, err := metadata.Apply(im, metadata.Entry{Offset: im.Offset() + 1, Event: ev})
		if err != nil {
			t.Fatal(err)
		}
		im = next
	}
	return im
}

var start = time.Unix(1000, 0)

// Kafka's order of precedence: each entity in the list applies only if those before it have no quota.
func TestPrecedence(t *testing.T) {
	names := []string{"users/anna/clients/web", "users/anna/clients/<default>", "users/anna", "users/<default>/clients/web", "users/<default>/clients/<default>",
		"users/<default>", "clients/web", "clients/<default>"}
	for first := range names {
		quotas := map[string]map[string]string{}
		for i, n := range names[first:] {
			quotas[n] = map[string]string{metadata.QuotaProduce: fmt.Sprint(first + i + 1)}
		}
		c := New().Client(image(t, quotas), "anna", "web", start)
		if n, _ := c.Burst(Produce); n != float64(10*(first+1)) {
			t.Errorf("with quotas from %s on, the burst is %v", names[first], n)
		}
	}
	if c := New().Client(image(t, map[string]map[string]string{"users/bob": {metadata.QuotaProduce: "1"}}), "anna", "web", start); c != nil {
		t.Error("a quota of another user applies")
	}
	quotas := map[string]map[string]string{"users/anna": {metadata.QuotaProduce: "1"}, "clients/web": {metadata.QuotaProduce: "2", metadata.QuotaFetch: "3"}}
	c := New().Client(image(t, quotas), "anna", "web", start)
	if p, _ := c.Burst(Produce); p != 10 {
		t.Errorf("the produce quota is not that of the user: %v", p)
	}
	if f, _ := c.Burst(Fetch); f != 30 {
		t.Errorf("the fetch quota is not that of the client: %v", f)
	}
}

// In the long run a client gets its rate, whatever the sizes of its requests and however many connections it has.
func TestRate(t *testing.T) {
	im := image(t, map[string]map[string]string{"users/<default>": {metadata.QuotaProduce: "1000"}})
	for _, connections := range []int{1, 7} {
		for _, size := range []float64{10, 3000, 50000} {
			l := New()
			sent := 0.0
			free := make([]time.Time, connections) // when each may send again
			waits := make([]Waits, connections)
			for now := start; now.Before(start.Add(time.Hour)); now = now.Add(100 * time.Millisecond) {
				for i := range free {
					if !free[i].After(now) {
						c := l.Client(im, "anna", fmt.Sprint(i), now).On(&waits[i])
						free[i] = now.Add(c.Use(Produce, size, now))
						sent += size
					}
				}
			}
			if most := 1000*3600 + 10000 + float64(connections)*size; sent > most || sent < .8*min(most, 3600*10*size*float64(connections)) {
				t.Errorf("%d connections with requests of %v bytes sent %v bytes in an hour, expected up to %v", connections, size, sent, most)
			}
		}
	}
}

func TestWaits(t *testing.T) {
	im := image(t, map[string]map[string]string{"users/anna": {metadata.QuotaProduce: "100", metadata.QuotaRequests: "50"}, "users/bob": {metadata.QuotaProduce: "100"}})
	l := New()
	c := l.Client(im, "anna", "a", start)
	if d := c.Use(Produce, 1000, start); d != 0 {
		t.Errorf("a burst of ten seconds waits for %v", d)
	}
	if d := l.Client(im, "anna", "b", start).Use(Produce, 50, start); d != 500*time.Millisecond {
		t.Errorf("another client of the user waits for %v", d)
	}
	if d := l.Client(im, "bob", "a", start).Use(Produce, 50, start); d != 0 {
		t.Errorf("another user waits for %v", d)
	}
	if d := c.Use(Requests, 3600, start); d != time.Second {
		t.Errorf("a very slow request makes its client wait for %v", d)
	}
	if d := c.Use(Mutations, 1e9, start); d != 0 {
		t.Errorf("without a quota, a client waits for %v", d)
	}
	faster := image(t, map[string]map[string]string{"users/anna": {metadata.QuotaProduce: "1000"}})
	if d := l.Client(faster, "anna", "a", start).Use(Produce, 0, start); d != 50*time.Millisecond {
		t.Errorf("with ten times the quota, the client waits for %v", d)
	}
	if d := (*Client)(nil).Use(Produce, 1, start); d != 0 {
		t.Errorf("a client without quotas waits for %v", d)
	}
}

// What a client owes is not forgotten before it is paid.
func TestForget(t *testing.T) {
	im := image(t, map[string]map[string]string{"users/anna": {metadata.QuotaFetch: "100"}, "users/bob": {metadata.QuotaProduce: "100"}})
	l := New()
	l.Client(im, "anna", "", start).Use(Fetch, 100*200, start)
	l.Client(im, "bob", "", start).Use(Produce, 1, start)
	later := start.Add(2 * time.Minute)
	l.Client(im, "carl", "", later)
	c := l.Client(im, "anna", "", later)
	if d := c.Use(Fetch, 0, later); d != 70*time.Second {
		t.Errorf("after two minutes anna waits for %v", d)
	}
	if len(l.buckets) != 1 {
		t.Errorf("%d buckets remained", len(l.buckets))
	}
}

func TestConnect(t *testing.T) {
	im := image(t, map[string]map[string]string{"ips/10.0.0.1": {metadata.QuotaConnections: "2"}})
	l := New()
	accepted, refused, longest := 0, 0, time.Duration(0)
	for range 100 {
		wait, ok := l.Connect(im, "10.0.0.1", start)
		if !ok {
			refused++
			continue
		}
		accepted++
		longest = max(longest, wait)
	}
	// 20 at once, then two per second for as long as a connection waits.
	if accepted != 31 || refused != 69 || longest != 5500*time.Millisecond {
		t.Errorf("%d connections were accepted and %d refused, the longest wait is %v", accepted, refused, longest)
	}
	if wait, ok := l.Connect(im, "10.0.0.2", start); wait != 0 || !ok {
		t.Errorf("another address waits for %v", wait)
	}
}

// A client that uses a new client ID for each request neither fills the memory nor escapes its quota.
func TestManyClientIDs(t *testing.T) {
	im := image(t, map[string]map[string]string{"clients/<default>": {metadata.QuotaProduce: "1"}})
	l := New()
	var wait time.Duration
	for i := range maxBuckets + 1000 {
		wait = l.Client(im, "anna", fmt.Sprint(i), start).Use(Produce, 1, start)
	}
	if len(l.buckets) > maxBuckets+1 {
		t.Errorf("%d buckets are kept", len(l.buckets))
	}
	if wait != maxDebt {
		t.Errorf("the last client waits for %v", wait)
	}
}
