package resources

import (
	"bytes"
	"log/slog"
	"runtime/debug"
	"strings"
	"testing"
)

func TestBudgetsFollowTheLimit(t *testing.T) {
	const mib, machine = 1 << 20, 16 << 30
	for name, tc := range map[string]struct {
		limits          memoryLimits
		index           int64
		source, warning string
	}{
		"unknown":                  {memoryLimits{unlimited, unlimited, 0}, 128 * mib, "machine", ""},
		"large container":          {memoryLimits{machine, 2048 * mib, 0}, 128 * mib, "container", ""},
		"smallest container":       {memoryLimits{machine, 256 * mib, 0}, 16 * mib, "container", ""},
		"small machine":            {memoryLimits{1024 * mib, machine, 0}, 64 * mib, "machine", ""},
		"too small":                {memoryLimits{machine, 128 * mib, 0}, 8 * mib, "container", "too little memory"},
		"far too small":            {memoryLimits{machine, 1, 0}, 4 * mib, "container", "too little memory"},
		"GOMEMLIMIT":               {memoryLimits{machine, 256 * mib, 192 * mib}, 12 * mib, "GOMEMLIMIT", ""},
		"GOMEMLIMIT is too high":   {memoryLimits{machine, 256 * mib, 1024 * mib}, 64 * mib, "GOMEMLIMIT", "exceeds"},
		"GOMEMLIMIT is too low":    {memoryLimits{machine, unlimited, 128 * mib}, 8 * mib, "GOMEMLIMIT", "too low"},
		"GOMEMLIMIT is turned off": {memoryLimits{machine, 256 * mib, unlimited}, 128 * mib, "GOMEMLIMIT", ""},
	} {
		var out bytes.Buffer
		m := shareMemory(tc.limits, slog.New(slog.NewTextHandler(&out, &slog.HandlerOptions{Level: slog.LevelWarn})))
		if m.WALRing != min(tc.index, 64*mib) || m.Index != tc.index || m.Producers != tc.index || m.Source != tc.source {
			t.Errorf("%s: %+v", name, m)
		}
		if (out.Len() == 0) != (tc.warning == "") || !strings.Contains(out.String(), tc.warning) {
			t.Errorf("%s: logged %q, expected %q", name, &out, tc.warning)
		}
	}
}

func TestHeapStaysWithinTheContainer(t *testing.T) {
	for limit := int64(128 << 20); limit <= 64<<30; limit *= 2 {
		m := shareMemory(memoryLimits{machine: unlimited, container: limit}, slog.New(slog.DiscardHandler))
		if heap := m.memoryLimit(uint64(limit / 2)); heap < limit/2 || heap+m.WALRing+m.MetadataTail+32<<20 > limit {
			t.Errorf("a container of %d MiB has a heap of %d MiB", limit>>20, heap>>20)
		}
	}
}

func TestAllocateMemoryReadsTheLimits(t *testing.T) {
	logger := slog.New(slog.DiscardHandler)
	t.Setenv("GOMEMLIMIT", "")
	if m := AllocateMemory(logger); m.Limit < floorMemory || m.Limit == unlimited || m.Source == "GOMEMLIMIT" {
		t.Errorf("without GOMEMLIMIT: %+v", m)
	}
	t.Setenv("GOMEMLIMIT", "512MiB")
	defer debug.SetMemoryLimit(debug.SetMemoryLimit(512 << 20)) // the runtime reads the variable only at its start
	if m := AllocateMemory(logger); m.Limit != 512<<20 || m.Share != 0.25 {
		t.Errorf("with GOMEMLIMIT: %+v", m)
	}
}
