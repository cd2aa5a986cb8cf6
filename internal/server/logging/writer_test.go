package logging

import (
	"fmt"
	"strings"
	"sync"
	"syscall"
	"testing"
	"testing/synctest"
	"time"
)

// output accepts as many bytes as room allows and then fails. It blocks while stuck is locked.
type output struct {
	stuck sync.Mutex
	text  strings.Builder
	room  int
	err   error
}

func (o *output) Write(p []byte) (int, error) {
	o.stuck.Lock()
	defer o.stuck.Unlock()
	if o.err == nil {
		return o.text.Write(p)
	}
	n := min(len(p), o.room)
	o.room -= n
	o.text.Write(p[:n])
	return n, o.err
}

func TestWriterToAFailingOutput(t *testing.T) {
	for _, err := range []error{syscall.ENOSPC, syscall.EPIPE, syscall.EIO} {
		o := &output{}
		w := NewWriter(o, "text")
		log := func(s string) {
			t.Helper()
			if n, err := fmt.Fprintln(w, s); n != len(s)+1 || err != nil {
				t.Fatal(n, err)
			}
			if !w.Flush(30 * time.Second) {
				t.Fatal("not flushed")
			}
		}
		log("one")
		o.err, o.room = err, 2
		log("two") // written partially
		log("three")
		log("four")
		o.err = nil
		log("five")
		got := strings.SplitAfter(o.text.String(), "\n")
		if len(got) != 5 || got[0] != "one\n" || got[1] != "tw\n" || !strings.Contains(got[2], "lines=3") || got[3] != "five\n" {
			t.Fatalf("%v: %q", err, got)
		}
	}
}

func TestWriterToANonBlockingOutput(t *testing.T) {
	o := &output{err: syscall.EAGAIN, room: 2}
	w := NewWriter(o, "text")
	time.AfterFunc(20*time.Millisecond, func() {
		o.stuck.Lock()
		defer o.stuck.Unlock()
		o.err = nil
	})
	fmt.Fprintln(w, "line")
	if !w.Flush(30*time.Second) || o.text.String() != "line\n" {
		t.Fatalf("%q", o.text.String())
	}
}

// A blocked output delays only one Write, and uses a bounded amount of memory.
func TestWriterToAStuckOutput(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		gate := make(chan struct{})
		var text strings.Builder
		w := NewWriter(writerFunc(func(p []byte) (int, error) {
			<-gate
			return text.Write(p)
		}), "json")
		begin := time.Now()
		line := strings.Repeat("x", 1023)
		const lines = 3 * maxQueued / 1024
		for range lines {
			fmt.Fprintln(w, line)
		}
		if took := time.Since(begin); took != patience {
			t.Errorf("waited %v", took)
		}
		if w.Flush(time.Second) {
			t.Error("flushed")
		}
		if n := len(w.waiting); n > maxQueued {
			t.Errorf("%d bytes wait", n)
		}
		close(gate)
		if !w.Flush(time.Second) {
			t.Error("not flushed")
		}
		fmt.Fprintln(w, "last")
		kept := strings.Count(text.String(), line)
		if want := fmt.Sprintf(`"lines":%d`, lines-kept); !strings.Contains(text.String(), want) || !strings.HasSuffix(text.String(), "\nlast\n") {
			t.Errorf("%d lines were written, no %s", kept, want)
		}
	})
}

type writerFunc func(p []byte) (int, error)

func (f writerFunc) Write(p []byte) (int, error) { return f(p) }
