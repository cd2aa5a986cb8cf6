package torture

import "testing"

func TestRemovedWhileFull(t *testing.T) {
	const (
		started = "level=INFO msg=started\n"
		fatal   = `level=ERROR msg="fatal error, stopping immediately" error=`
		removed = fatal + `"write node2/founding.json.tmp: no space left on device"` + "\n"
	)
	for log, want := range map[string]bool{
		started + removed:           true,
		started + removed + started: false,
		started:                     false,
		started + fatal + `"write node2/wal/1.wal: no space left on device"`:    false,
		started + fatal + `"write node2/founding.json.tmp: input/output error"`: false,
	} {
		if got := removedWhileFull(log); got != want {
			t.Errorf("got %t for:\n%s", got, log)
		}
	}
}

func TestAdmittedWhileFull(t *testing.T) {
	const (
		started = "level=INFO msg=started\n"
		adopted = `level=INFO msg="cluster adopted"` + "\n"
		full    = "chronik-server: write node2/genesis.json.tmp: no space left on device\n"
	)
	for log, want := range map[string]bool{
		started + adopted + full:           true,
		started + adopted + full + started: false,
		adopted + started + full:           false,
		started + adopted:                  false,
		adopted + "chronik-server: write node2/genesis.json.tmp: input/output error\n": false,
	} {
		if got := admittedWhileFull(log); got != want {
			t.Errorf("got %t for:\n%s", got, log)
		}
	}
}
