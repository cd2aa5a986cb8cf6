package bench

import (
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
	"time"
)

// fakeProcess has ticks of its own and of children that have ended.
type fakeProcess struct{ pid, flags, ticks, children int }

func fakeMachine(seconds, steal int, processes ...fakeProcess) machineSample {
	proc := fstest.MapFS{"stat": {Data: fmt.Appendf(nil, "cpu  %d 0 0 0 0 0 0 %d 999 0\ncpu0 1\n", 1+200*seconds-steal, steal)}}
	for _, p := range processes {
		proc[fmt.Sprintf("%d/stat", p.pid)] = &fstest.MapFile{Data: fmt.Appendf(nil, "%d (a) b) S 1 1 1 0 -1 %d 0 0 0 0 %d 0 0 %d 20", p.pid, p.flags, p.ticks, p.children)}
	}
	return sampleMachine(proc, time.Unix(int64(seconds), 0))
}

func TestDisturbance(t *testing.T) {
	type all = []fakeProcess
	kernel, client, broker := fakeProcess{2, kernelThread, 300, 0}, fakeProcess{10, 0, 500, 0}, fakeProcess{11, 0, 900, 0}
	start := fakeMachine(0, 0, all{{2, kernelThread, 0, 0}, {5, 0, 40, 0}, {6, 0, 60, 0}, {10, 0, 0, 0}, {11, 0, 0, 0}}...)
	quiet := all{kernel, client, broker, {5, 0, 50, 0}, {6, 0, 60, 0}}
	for name, c := range map[string]struct {
		before, after machineSample
		err           error
		bad           bool
		text          string
	}{
		"client, broker and kernel are no other load": {start, fakeMachine(10, 200, quiet...), nil, false, "steal time 10.0 %, other programs used 0.01 cores"},
		"steal":                 {start, fakeMachine(10, 220, quiet...), nil, true, "DISTURBED: steal time 11.0 %"},
		"a new program":         {start, fakeMachine(10, 0, append(all{{20, 0, 290, 0}}, quiet...)...), nil, true, "used 0.30 cores"},
		"programs that ended":   {start, fakeMachine(10, 0, kernel, client, broker, fakeProcess{5, 0, 40, 560}), nil, true, "used 0.50 cores"},
		"a broker ended":        {start, fakeMachine(10, 0, kernel, client, fakeProcess{5, 0, 40, 960}), nil, false, "cannot tell other load: the process of a broker ended"},
		"steal without brokers": {start, fakeMachine(10, 400, quiet...), errors.New("why"), true, "steal time 20.0 %, cannot tell other load: why"},
		"container":             {fakeMachine(0, 0, client, broker), fakeMachine(10, 0, client, broker), nil, false, "cannot tell other load: not all processes"},
		"too short":             {start, start, nil, false, "cannot tell steal time and other load: the run was too short"},
		"no /proc":              {sampleMachine(fstest.MapFS{}, time.Time{}), start, nil, false, "no /proc/stat"},
	} {
		rep := &Report{Machine: disturbance(c.before, c.after, []int{10, 11}, c.err), Usage: usageBetween{Cores: 2}, Result: Result{Records: 1}}
		rep.conclude(&Options{Mode: modeProduce})
		if v := rep.Verdicts[len(rep.Verdicts)-1]; v.Name != verdictMachine || v.Bad != c.bad || !strings.Contains(v.Text, c.text) {
			t.Errorf("%s: %+v, want %q", name, v, c.text)
		}
		if err := rep.exit(); err != nil || rep.failed() {
			t.Errorf("%s: the run has failed: %v", name, err)
		}
	}
}

func TestListenersOfBrokers(t *testing.T) {
	proc := fstest.MapFS{
		"net/tcp":  {Data: []byte("sl local rem st\n0: 0100007F:2384 0:0 0A 0:0 0:0 0 0 0 71\n1: 0100007F:2384 0:1 01 0:0 0:0 0 0 0 72\n")},
		"net/tcp6": {Data: []byte("0: 00:2385 0:0 0A 0:0 0:0 0 0 0 73\n1: 00:2386 0:0 0A 0:0 0:0 0 0 0 74\n2: 00:2387 0:0 0A 0:0 0:0 0 0 0 75\n")},
		"14/comm":  {Data: []byte("docker-proxy\n")},
	}
	for pid := 11; pid <= 14; pid++ {
		proc[fmt.Sprintf("%d/fd/3", pid)] = &fstest.MapFile{Mode: fs.ModeSymlink, Data: fmt.Appendf(nil, "socket:[%d]", pid+60)}
	}
	if pids, err := listeners(proc, []int32{9092, 9093}); err != nil || !slices.Equal(pids, []int{13, 11}) {
		t.Errorf("found %v, %v", pids, err)
	}
	for port, want := range map[int32]string{9094: "behind a proxy", 9095: "not visible"} {
		if _, err := listeners(proc, []int32{9092, port}); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("port %d: %v, want %q", port, err, want)
		}
	}
}

func TestListenersFindsThisProcess(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("it needs /proc")
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer l.Close()
	if pids, err := listeners(os.DirFS("/proc"), []int32{int32(l.Addr().(*net.TCPAddr).Port)}); err != nil || !slices.Contains(pids, os.Getpid()) {
		t.Errorf("found %v, %v", pids, err)
	}
}
