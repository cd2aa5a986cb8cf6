package kafkaserver

import (
	"testing"

	"github.com/chronik-io/chronik/internal/server/wire/wiretest"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// The served versions are exactly those of Kafka 4.3, because clients infer the broker's release from them.
func TestAdvertisedRanges(t *testing.T) {
	want := map[int16][2]int16{}
	for _, r := range wiretest.Kafka43 {
		want[r[0]] = [2]int16{r[1], r[2]}
	}
	for k, a := range apis {
		if a == nil || a.private {
			continue
		}
		if got := [2]int16{a.serveMin, a.max}; got != want[int16(a.key)] {
			t.Errorf("key %d (%s) served in %v, Kafka 4.3 in %v", k, a.key.Name(), got, want[int16(k)])
		}
		if a.min != a.serveMin && a.key != kmsg.Produce {
			t.Errorf("key %d advertised from %d but served from %d", k, a.min, a.serveMin)
		}
	}
	if a := apis[kmsg.Produce]; a.min != 0 {
		t.Errorf("Produce advertised from %d: librdkafka turns compression off unless it is 0", a.min)
	}
}
