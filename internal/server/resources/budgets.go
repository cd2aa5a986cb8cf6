package resources

import (
	"errors"
	"log/slog"
	"math"
	"os"
	"runtime/debug"

	"github.com/KimMachineGun/automemlimit/memlimit"
)

const (
	// fullMemory is the memory from which all budgets have their full size. Below it they shrink in proportion.
	fullMemory = 2 << 30
	// leastMemory is the memory that a node needs. With less it warns, and its budgets go on shrinking down to floorMemory.
	leastMemory = 256 << 20
	floorMemory = 64 << 20
	// leastGoLimit corresponds to leastMemory for GOMEMLIMIT, which does not include what is outside the Go heap.
	leastGoLimit = 160 << 20

	unlimited = math.MaxInt64
)

// Memory is the allocation of the node's memory. All sizes are in bytes.
type Memory struct {
	Limit  int64   // what the budgets are derived from; math.MaxInt64 if it is unknown
	Source string  // of Limit: GOMEMLIMIT, container or machine
	Share  float64 // the fraction of their full sizes that budgets get, above 0 and at most 1

	WALRing      int64 // recent commits of the node WAL, outside the Go heap
	WALPending   int64 // the part of them that is not durable, including what leaders have pushed
	MetadataTail int64 // committed metadata entries, and as much again outside the Go heap
	Index        int64 // the index over the WAL
	Producers    int64

	goLimit int64 // the highest memory limit of the Go runtime that leaves room for the rest of the process
}

// Scale returns the size on this node of a budget with the given full size.
func (m Memory) Scale(full int64) int64 { return int64(float64(full) * m.Share) }

// memoryLimits are the limits on the memory of the process, in bytes. Each may be unlimited.
type memoryLimits struct {
	machine, container int64
	environment        int64 // GOMEMLIMIT; 0 if it is not set
}

// AllocateMemory derives the budgets from GOMEMLIMIT if that is set, and otherwise from the memory of the container or of the machine.
func AllocateMemory(logger *slog.Logger) Memory {
	read := func(of string, from memlimit.Provider) int64 {
		n, err := from()
		if err == nil {
			return int64(min(n, unlimited))
		}
		if !errors.Is(err, memlimit.ErrNoLimit) && !errors.Is(err, memlimit.ErrNoCgroup) && !errors.Is(err, memlimit.ErrCgroupsNotSupported) {
			logger.Info("cannot read the memory limit: if there is one, set GOMEMLIMIT", "of", of, "error", err)
		}
		return unlimited
	}
	l := memoryLimits{machine: read("machine", memlimit.FromSystem), container: read("container", memlimit.FromCgroup)}
	if os.Getenv("GOMEMLIMIT") != "" {
		l.environment = max(debug.SetMemoryLimit(-1), 1) // as the runtime has parsed it
	}
	return shareMemory(l, logger)
}

func shareMemory(l memoryLimits, logger *slog.Logger) Memory {
	available := min(l.machine, l.container)
	m := Memory{Limit: available, Source: "machine"}
	switch {
	case l.environment > 0:
		m.Limit, m.Source = l.environment, "GOMEMLIMIT"
	case l.container < l.machine:
		m.Source = "container"
	}
	m.Share = float64(min(max(m.Limit, floorMemory), fullMemory)) / fullMemory
	m.WALRing = min(m.Scale(128<<20), 64<<20)
	m.WALPending = min(32<<20, m.WALRing/2)
	m.MetadataTail = max(m.Scale(16<<20), 2<<20)
	m.Index = m.Scale(128 << 20)
	m.Producers = m.Scale(128 << 20)
	// A container also pays for the program's code, for sockets, and for pages of files that are not written yet.
	usable := max(available, floorMemory)
	m.goLimit = usable - min(usable/4, 256<<20) - min(m.WALRing+m.MetadataTail, usable/4)

	const tooLittle = "too little memory: the node may be killed under load"
	switch {
	case available < leastMemory:
		logger.Warn(tooLittle, "limit_bytes", available, "min_bytes", leastMemory)
	case l.environment > available && l.environment != unlimited:
		logger.Warn("GOMEMLIMIT exceeds the available memory: the node may be killed under load", "gomemlimit_bytes", l.environment,
			"limit_bytes", available)
	case l.environment > 0 && l.environment < leastGoLimit:
		logger.Warn("GOMEMLIMIT is too low: the node may be slow", "gomemlimit_bytes", l.environment, "min_bytes", leastGoLimit)
	}
	if m.Share < 1 {
		logger.Info("memory budgets reduced", "limit_bytes", m.Limit, "source", m.Source, "percent", math.Round(100*m.Share))
	}
	return m
}
