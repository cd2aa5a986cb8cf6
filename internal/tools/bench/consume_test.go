package bench

import (
	"strings"
	"testing"
)

func TestFanOutReadsEveryRecordOnEveryClient(t *testing.T) {
	args := "--mode consume --fan-out --clients 5 --partitions 2 --messages 300"
	code, rep, errOut := benchRun(t, t.Context(), newCluster(t).ListenAddrs(), strings.Fields(args)...)
	if code != 0 || rep.Integrity.Read != 5*300 || rep.Integrity.bad() || !rep.Load.FanOut {
		t.Errorf("exit code %d, %+v, %s", code, rep, errOut)
	}
}
