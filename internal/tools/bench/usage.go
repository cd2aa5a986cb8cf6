package bench

import (
	"bufio"
	"os"
	"runtime"
	"runtime/metrics"
	"strconv"
	"strings"
	"time"
)

// usage contains the CPU time of this process and of the machine, and the garbage collections, so far.
type usage struct {
	at       time.Time
	cpu      time.Duration // of this process
	busy     float64       // of all processes, in seconds of one core; -1 if unknown
	gcCycles uint64
	gcPauses *metrics.Float64Histogram
}

func readUsage() usage {
	u := usage{at: time.Now(), cpu: processTime(), busy: machineBusy()}
	s := []metrics.Sample{{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/sched/pauses/total/gc:seconds"}}
	metrics.Read(s)
	if s[0].Value.Kind() == metrics.KindUint64 {
		u.gcCycles = s[0].Value.Uint64()
	}
	if s[1].Value.Kind() == metrics.KindFloat64Histogram {
		h := *s[1].Value.Float64Histogram()
		h.Counts = append([]uint64(nil), h.Counts...)
		u.gcPauses = &h
	}
	return u
}

// machineBusy returns the time during which cores were busy, in seconds of one core.
func machineBusy() float64 {
	f, err := os.Open("/proc/stat")
	if err != nil {
		return -1
	}
	defer f.Close()
	line, err := bufio.NewReader(f).ReadString('\n')
	fields := strings.Fields(line)
	if err != nil || len(fields) < 6 || fields[0] != "cpu" {
		return -1
	}
	var sum float64
	for i, v := range fields[1:] {
		n, err := strconv.ParseFloat(v, 64)
		if err != nil {
			return -1
		}
		if i == 3 || i == 4 || i >= 8 { // idle and iowait; guest time is included in user time
			continue
		}
		sum += n
	}
	return sum / 100 // USER_HZ is 100 on every Linux that Go runs on
}

// usageBetween is the usage between two moments.
type usageBetween struct {
	ClientCores  float64 `json:"clientCores"`
	MachineCores float64 `json:"machineCores"` // -1 if unknown
	Cores        int     `json:"cores"`
	GCCycles     uint64  `json:"gcCycles"`
	GCPauseMaxMs float64 `json:"gcPauseMaxMs"`
}

func between(a, b usage) usageBetween {
	wall := b.at.Sub(a.at).Seconds()
	out := usageBetween{Cores: runtime.NumCPU(), MachineCores: -1, GCCycles: b.gcCycles - a.gcCycles}
	if wall <= 0 {
		return out
	}
	out.ClientCores = (b.cpu - a.cpu).Seconds() / wall
	if a.busy >= 0 && b.busy >= 0 {
		out.MachineCores = (b.busy - a.busy) / wall
	}
	if a.gcPauses != nil && b.gcPauses != nil && len(a.gcPauses.Counts) == len(b.gcPauses.Counts) {
		for i := range b.gcPauses.Counts {
			if b.gcPauses.Counts[i] > a.gcPauses.Counts[i] && i+1 < len(b.gcPauses.Buckets) {
				out.GCPauseMaxMs = b.gcPauses.Buckets[i] * 1000 // the lower bound of the bucket
			}
		}
	}
	if out.GCPauseMaxMs < 0 {
		out.GCPauseMaxMs = 0
	}
	return out
}
