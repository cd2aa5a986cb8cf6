package main

import (
	"fmt"
	"net"
	"os"
	"path/filepath"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
)

// wrapped is the server behind a line of shell, which ends with the command to run, "$@" being the server's arguments.
func wrapped(t *testing.T, line string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "server.sh")
	if err := os.WriteFile(path, fmt.Appendf(nil, "#!/bin/sh\nserver=%s\n%s\n", testcluster.Binary(t), line), 0o700); err != nil {
		t.Fatal(err)
	}
	return path
}

// With few descriptors, more partitions and more clients than there is room for, the node keeps serving those that it has, writes all to
// disk, and starts again.
func TestFewDescriptors(t *testing.T) {
	const partitions, clients = 120, 300
	s := testcluster.Start(t, testcluster.Options{Binary: wrapped(t, `ulimit -n 256; exec "$server" "$@"`)})
	c := client(t, s, kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()))
	if _, err := kadm.NewClient(c).CreateTopic(within(t, 30*time.Second), partitions+1, 1, nil, "many"); err != nil {
		t.Fatal(err)
	}
	writeTo := func(partition func(int32) int32) {
		t.Helper()
		var records []*kgo.Record
		for p := range int32(partitions) {
			records = append(records, &kgo.Record{Topic: "many", Partition: partition(p), Value: make([]byte, 350_000)})
		}
		if err := c.ProduceSync(within(t, 60*time.Second), records...).FirstErr(); err != nil {
			t.Fatal(err)
		}
	}
	write := func() { writeTo(func(p int32) int32 { return p }) }
	write()
	for range clients {
		nc, err := net.DialTimeout("tcp", s.Kafka, 30*time.Second)
		if err != nil {
			t.Fatal(err)
		}
		defer nc.Close()
	}
	write() // over the connections that the client has
	if err := s.Stop(); err != nil {
		t.Fatal(err)
	}
	s.Restart()
	// More than a file of the WAL in one more partition pushes the others out, and each gets a segment.
	for range 2 {
		writeTo(func(int32) int32 { return partitions })
	}
	poll.Until(t, 30*time.Second, "the segments", func() error {
		select {
		case <-s.Exited():
			t.Fatal("the server has ended")
		default:
		}
		found, err := filepath.Glob(filepath.Join(s.Dir, "topics", "*", "*", "*.log"))
		if err == nil && len(found) <= partitions {
			err = fmt.Errorf("%d segments of %d partitions", len(found), partitions+1)
		}
		return err
	})
	produce(t, s, "t", 0, 1)
	consume(t, s, "t", 1)
}

// The server outlives whoever reads its log, does not wait for one that reads no more, and ends as it should without either.
func TestLogThatCannotBeWritten(t *testing.T) {
	for name, breakIt := range map[string]func(t *testing.T, r, w *os.File) string{
		"reader gone": func(_ *testing.T, _, w *os.File) string { return pathOf(w) },
		"reader stuck": func(t *testing.T, _, w *os.File) string {
			fill(t, w)
			return pathOf(w)
		},
		"disk full": func(*testing.T, *os.File, *os.File) string { return "/dev/full" },
	} {
		t.Run(name, func(t *testing.T) {
			r, w, err := os.Pipe()
			if err != nil {
				t.Fatal(err)
			}
			defer w.Close()
			defer r.Close()
			log := breakIt(t, r, w)
			s := testcluster.Start(t, testcluster.Options{Binary: wrapped(t, fmt.Sprintf(`exec "$server" "$@" 2>%s`, log))})
			if name == "reader gone" {
				_ = w.Close()
				_ = r.Close()
			}
			produce(t, s, "t", 0, 1)
			if err := s.Stop(); err != nil { // it logs that it stops
				t.Fatal(err)
			}
		})
	}
}

// pathOf is a path by which another process opens a file of this one.
func pathOf(f *os.File) string { return fmt.Sprintf("/proc/%d/fd/%d", os.Getpid(), f.Fd()) }

// fill writes to a pipe until it is full.
func fill(t *testing.T, w *os.File) {
	t.Helper()
	fd := int(w.Fd()) // blocking from now on
	if err := syscall.SetNonblock(fd, true); err != nil {
		t.Fatal(err)
	}
	for size := 4096; size > 0; {
		if _, err := syscall.Write(fd, make([]byte, size)); err == syscall.EAGAIN {
			size /= 2
		} else if err != nil {
			t.Fatal(err)
		}
	}
	if err := syscall.SetNonblock(fd, false); err != nil {
		t.Fatal(err)
	}
}
