package flowsim

import (
	"math/rand/v2"
	"time"
)

const (
	kib = 1 << 10
	mib = 1 << 20

	// The checks of rates and of light records begin at warm, when the windows have found their size.
	warm = 3 * time.Second
	// A fault begins at faultAt, and the writers stop at stopAt.
	faultAt = 8 * time.Second
	stopAt  = 20 * time.Second
	// pauseFor is shorter than the silence after which a follower leaves the ISR.
	pauseFor = 900 * time.Millisecond

	leaderID = 1
	faultyID = 3 // the follower that a fault hits
)

// The partitions have one of these sets of followers.
var (
	withFaulty    = []int32{2, faultyID}
	withoutFaulty = []int32{2, 4}
)

type fault string

const (
	noFault   fault = "no fault"
	dies      fault = "follower dies"
	pauses    fault = "follower pauses"
	diskHangs fault = "follower's disk hangs"
)

// device is a disk or a link. Each commit or frame takes its latency, in addition to the time for its bytes.
type device struct {
	bytesPerSecond float64
	latency        time.Duration
}

func (d device) transfer(n int64) time.Duration {
	return time.Duration(float64(n) / d.bytesPerSecond * float64(time.Second))
}

// plan is what a seed chooses.
type plan struct {
	profile    string
	disk, link device // of all nodes; the latency of the link is one way
	fault      fault
	heavy      []heavyPlan
	light      bool // a light writer is present
	// steadyRate is the light writer's bytes per second if it collects records while its requests are
	// unanswered, as clients do. With 0 it sends requests of one size.
	steadyRate float64
}

// heavyPlan is a connection that sends batches as fast as it may.
type heavyPlan struct {
	batch       int64
	request     int64 // the size of its requests, if they have several batches
	outstanding int64 // the most that it has sent without a response
	acksAll     bool
	followers   []int32
	partitions  int
}

func pick[T any](rng *rand.Rand, options ...T) T { return options[rng.IntN(len(options))] }

func newPlan(rng *rand.Rand) plan {
	p := plan{
		profile: pick(rng, "bulk", "bulk", "alone", "crowd", "steady", "crossing", "large", "fault", "fault"),
		disk:    device{pick[float64](rng, 8, 20, 40) * mib, pick(rng, 200*time.Microsecond, 2*time.Millisecond, 10*time.Millisecond)},
		link:    device{pick[float64](rng, 4, 12, 100) * mib, pick(rng, 50*time.Microsecond, time.Millisecond, 10*time.Millisecond)},
		fault:   noFault,
		light:   true,
	}
	bulk := func(followers []int32) heavyPlan {
		return heavyPlan{
			batch:       pick[int64](rng, 64*kib, 256*kib, mib),
			outstanding: pick[int64](rng, 32*mib, 256*mib, 2048*mib),
			acksAll:     rng.IntN(2) == 0,
			followers:   followers,
			partitions:  pick(rng, 1, 12),
		}
	}
	switch p.profile {
	case "bulk", "alone":
		p.light = p.profile == "bulk"
		for range pick(rng, 1, 2, 5) {
			writer := bulk(withFaulty)
			if !p.light { // with small requests, a writer that gets little would pass for a light one
				writer.request = mib
			}
			p.heavy = append(p.heavy, writer)
		}
	case "crowd": // each connection is light by itself
		size := pick[int64](rng, 64*kib, 100*kib)
		for range pick(rng, 100, 300) {
			p.heavy = append(p.heavy, heavyPlan{batch: size, outstanding: size, acksAll: true, followers: withFaulty, partitions: 1})
		}
	case "steady": // the light writer needs more than an equal share, and falls behind during a pause
		p.fault = pauses
		p.steadyRate = p.capacity() / 40
		for range 100 {
			size := pick[int64](rng, 32*kib, 64*kib, 200*kib)
			p.heavy = append(p.heavy, heavyPlan{batch: size, outstanding: 5 * size, acksAll: true, followers: withFaulty, partitions: 1})
		}
	case "crossing": // the last writer needs two links, each of which another writer keeps full
		p.link.bytesPerSecond = 3 * mib
		p.disk.bytesPerSecond = 40 * mib
		p.heavy = []heavyPlan{bulk([]int32{2}), bulk([]int32{4}), bulk(withoutFaulty)}
	case "large": // one batch needs longer than a follower may be silent or lag
		p.link.bytesPerSecond = pick[float64](rng, 0.5, 3) * mib
		p.disk.bytesPerSecond = 40 * mib
		size := int64(p.link.bytesPerSecond * pick[float64](rng, 2, 7))
		p.heavy = []heavyPlan{{batch: size, outstanding: size, acksAll: true, followers: withFaulty, partitions: 1}}
		p.fault = pick(rng, noFault, noFault, diskHangs)
	case "fault":
		p.fault = pick(rng, dies, pauses, diskHangs)
		stuck := bulk(withFaulty)
		stuck.acksAll = false
		stuck.partitions = pick(rng, 1, 12, 100)
		p.heavy = []heavyPlan{stuck, bulk(withoutFaulty)}
	}
	return p
}

// capacity returns the bytes per second of the slowest device.
func (p *plan) capacity() float64 {
	fullCommit := p.disk.latency + p.disk.transfer(commitBytes)
	return min(commitBytes/fullCommit.Seconds(), p.link.bytesPerSecond)
}

// baseLatency returns the time in which an idle cluster commits a tiny record.
func (p *plan) baseLatency() time.Duration { return p.disk.latency + 2*p.link.latency }
