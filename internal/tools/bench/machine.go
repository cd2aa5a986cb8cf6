package bench

import (
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file measures what disturbs a run: steal time, and the processor time of other programs. It reads Linux's /proc.

const (
	disturbingSteal = 0.10  // share of the machine's processor time
	disturbingOther = 0.125 // share of its cores

	ticksPerSecond  = 100        // USER_HZ on every Linux that Go runs on
	kernelThread    = 0x00200000 // PF_KTHREAD in the flags of a process
	shortestMachine = time.Second
)

// Machine describes what else took the processors of the client's machine during the load.
type Machine struct {
	StealShare float64 `json:"stealShare"` // of all processor time, taken by the host of a virtual machine; -1 if unknown
	// OtherCores is the load of all programs except this one and the brokers, without the kernel's threads; -1 if unknown.
	OtherCores float64 `json:"otherCores"`
	Unknown    string  `json:"unknown"` // why a figure is -1, or ""
}

// machineSample contains the processor time of a machine so far, in ticks.
type machineSample struct {
	at           time.Time
	total, steal int64
	programs     map[int]int64 // by process ID, with the children that have ended
	seesKernel   bool          // false in a container, or if /proc hides the processes of other users
}

func sampleMachine(proc fs.FS, now time.Time) machineSample {
	s := machineSample{at: now, programs: map[int]int64{}}
	text, _ := fs.ReadFile(proc, "stat") // without it, total stays 0
	line, _, _ := strings.Cut(string(text), "\n")
	if f := strings.Fields(line); len(f) > 8 && f[0] == "cpu" {
		s.total, s.steal = sumFields(f[1:9]), sumFields(f[8:9])
	}
	for _, pid := range processIDs(proc) {
		text, _ := fs.ReadFile(proc, fmt.Sprintf("%d/stat", pid)) // it may have ended
		f := strings.Fields(string(text[strings.LastIndexByte(string(text), ')')+1:]))
		switch {
		case len(f) < 15:
		case sumFields(f[6:7])&kernelThread != 0:
			s.seesKernel = true
		default:
			s.programs[pid] = sumFields(f[11:15]) // utime, stime, cutime, cstime
		}
	}
	return s
}

// processIDs returns the processes that /proc shows.
func processIDs(proc fs.FS) (pids []int) {
	entries, _ := fs.ReadDir(proc, ".")
	for _, e := range entries {
		if pid, err := strconv.Atoi(e.Name()); err == nil {
			pids = append(pids, pid)
		}
	}
	return pids
}

func sumFields(fields []string) (sum int64) {
	for _, f := range fields {
		n, _ := strconv.ParseInt(f, 10, 64)
		sum += n
	}
	return sum
}

// disturbance compares two samples. own has this process and the brokers on this machine, or ownErr says why they are not known.
func disturbance(a, b machineSample, own []int, ownErr error) *Machine {
	m := &Machine{StealShare: -1, OtherCores: -1}
	switch {
	case a.total == 0 || b.total == 0:
		m.Unknown = "this system has no /proc/stat"
		return m
	case b.at.Sub(a.at) < shortestMachine || b.total <= a.total:
		m.Unknown = "the run was too short"
		return m
	}
	m.StealShare = float64(max(0, b.steal-a.steal)) / float64(b.total-a.total)
	ended := func(pid int) bool { _, ok := b.programs[pid]; return !ok }
	switch {
	case !a.seesKernel:
		m.Unknown = "not all processes are visible, as in a container"
	case ownErr != nil:
		m.Unknown = ownErr.Error()
	case slices.ContainsFunc(own, ended): // its time is now in that of its parent
		m.Unknown = "the process of a broker ended"
	default:
		m.OtherCores = float64(max(0, b.others(own)-a.others(own))) / ticksPerSecond / b.at.Sub(a.at).Seconds()
	}
	return m
}

// others returns the time of all programs except own. A program that ends stays in the sum, as a child of its parent.
func (s machineSample) others(own []int) (ticks int64) {
	for pid, n := range s.programs {
		if !slices.Contains(own, pid) {
			ticks += n
		}
	}
	return ticks
}

// verdict says whether the run was disturbed. m may be nil.
func (m *Machine) verdict(cores int) Verdict {
	switch {
	case m == nil:
		return Verdict{verdictMachine, false, "steal time and other load were not measured"}
	case m.StealShare < 0:
		return Verdict{verdictMachine, false, "cannot tell steal time and other load: " + m.Unknown}
	}
	other := fmt.Sprintf("other programs used %.2f cores", m.OtherCores)
	if m.OtherCores < 0 {
		other = "cannot tell other load: " + m.Unknown
	}
	text := fmt.Sprintf("steal time %.1f %%, %s", m.StealShare*100, other)
	if m.StealShare > disturbingSteal || m.OtherCores > disturbingOther*float64(max(1, cores)) {
		return Verdict{verdictMachine, true, "DISTURBED: " + text + "; measure again on a quiet machine"}
	}
	return Verdict{verdictMachine, false, text}
}
