package status

import (
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/storage/partition"
)

// growthSamples is the number of samples that a rate rests on: those of five minutes.
const growthSamples = 31

// growth follows the bytes of tiered replicas that are not stored. During an outage they stay on the disk (S13).
type growth struct{ samples []sample }

type sample struct {
	at    time.Time
	bytes int64
}

func (g *growth) add(s sample) {
	g.samples = append(g.samples[max(0, len(g.samples)+1-growthSamples):], s)
}

// rate returns bytes per second, or None. It leaves out the intervals in which uploads have reduced the bytes.
func (g *growth) rate() int64 {
	var bytes int64
	var span time.Duration
	for i := 1; i < len(g.samples); i++ {
		if a, b := g.samples[i-1], g.samples[i]; b.bytes >= a.bytes {
			bytes, span = bytes+b.bytes-a.bytes, span+b.at.Sub(a.at)
		}
	}
	if span <= 0 {
		return chronikapi.None
	}
	return int64(float64(bytes) / span.Seconds())
}

func (m *Monitor) sampleGrowth() {
	var bytes int64
	for h := range m.o.Image().Heads() {
		if h.Tiered {
			size, _ := m.o.Size(partition.ID{Topic: h.TopicID, Partition: h.Partition}, h.End)
			bytes += size
		}
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	m.growth.add(sample{time.Now(), bytes})
}
