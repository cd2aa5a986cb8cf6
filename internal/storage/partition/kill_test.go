package partition

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/storage/wal"
)

const childEnv = "CHRONIK_PARTITION_CHILD"

func killOptions(dir string) StoreOptions {
	return StoreOptions{FS: vfs.OS, Dir: dir, Logger: quiet(), MinFreeBytes: 1, Place: PlaceOptions{BusyBytes: 16 << 10, PendingBytes: 4 << 10, StateBytes: 256 << 10},
		WAL: wal.Options{SlotBytes: 1 << 20, MaxBytes: 8 << 20, ZeroStep: 256 << 10, RingBytes: 1 << 20}}
}

// TestMain runs the child process of TestKilledProcess instead of the tests if requested.
func TestMain(m *testing.M) {
	if dir := os.Getenv(childEnv); dir != "" {
		fmt.Fprintln(os.Stderr, childAppends(dir))
		os.Exit(1)
	}
	os.Exit(m.Run())
}

// compactedChild is the partition that is compacted all the time.
const compactedChild = 3

// childAppends appends until it is killed and prints a line for every durable batch, with the bytes placed so far.
func childAppends(dir string) error {
	s, err := OpenStore(killOptions(dir))
	if err != nil {
		return err
	}
	s.SetPlacing(true)
	go func() {
		if err := s.Run(context.Background()); err != nil {
			fmt.Fprintln(os.Stderr, err)
		}
	}()
	cfg := DefaultLogConfig()
	cfg.SegmentBytes, cfg.RetentionBytes = 1<<20, 8<<20
	var logs []*Log
	acked := make(chan string, 1024)
	for p := range int32(4) {
		l := s.Get(testID(1, p))
		if l == nil {
			if l, err = s.Create(testID(1, p), 0, cfg); err != nil {
				return err
			}
		}
		l.SetConfig(cfg)
		l.SetHighWatermark(l.End())
		if p == compactedChild {
			own := cfg
			own.Compact, own.Delete, own.MinCleanableRatio = true, false, 0
			l.SetConfig(own)
			go func() {
				for range time.Tick(5 * time.Millisecond) {
					if clean, ok := l.NextClean(time.Now()); ok {
						l.SetCleanGoal(clean, clean/2)
					}
				}
			}()
		}
		l.OnDurable(func(end int64) {
			l.SetHighWatermark(end)
			acked <- fmt.Sprintf("%d %d %d\n", p, end, s.PlacedBytes())
		})
		logs = append(logs, l)
	}
	go func() {
		for i := 0; ; i++ {
			l := logs[i%len(logs)]
			for s.Admit(10_000) != nil {
				time.Sleep(time.Millisecond)
			}
			b := makeBatch(1+i%3, 500*(i%10), testTime, func(b *recordbatch.Builder) { b.SetProducer(int64(os.Getpid()), 0, 0) })
			recordbatch.PatchBaseOffset(b, 0)
			info, err := recordbatch.Validate(b, recordbatch.Limits{})
			if err == nil {
				info.ProducerID = -1 // sequences are not tested here
				_, err = l.Append(b, AppendOptions{Info: info, NowMs: testTime})
			}
			if err != nil {
				fmt.Fprintln(os.Stderr, err)
				os.Exit(1)
			}
		}
	}()
	out := bufio.NewWriter(os.Stdout)
	for line := range acked {
		if _, err := out.WriteString(line); err != nil {
			return err
		}
		if len(acked) == 0 {
			if err := out.Flush(); err != nil {
				return err
			}
		}
	}
	return nil
}

// A process is killed under load, repeatedly on the same directory. Every batch that it reported as durable must exist.
func TestKilledProcess(t *testing.T) {
	dir := t.TempDir()
	cleaned, placed := int64(0), int64(0)
	for round := 0; round < 4 || round < 12 && (cleaned == 0 || placed == 0); round++ { // a busy machine needs more
		cmd := exec.Command(os.Args[0], "-test.run=^$")
		cmd.Env = append(os.Environ(), childEnv+"="+dir)
		cmd.Stderr = os.Stderr
		out, err := cmd.StdoutPipe()
		if err != nil {
			t.Fatal(err)
		}
		if err := cmd.Start(); err != nil {
			t.Fatal(err)
		}
		var killer *time.Timer
		ends := map[int32]int64{}
		for lines := bufio.NewScanner(out); lines.Scan(); {
			if killer == nil { // it is running
				killer = time.AfterFunc(time.Duration(200+round*150)*time.Millisecond, func() { _ = cmd.Process.Kill() })
			}
			var p int32
			var end, bytes int64
			if n, _ := fmt.Sscanf(lines.Text(), "%d %d %d", &p, &end, &bytes); n == 3 && end >= ends[p] {
				ends[p], placed = end, max(placed, bytes)
			}
		}
		_ = cmd.Wait() // killed
		if killer != nil {
			killer.Stop()
		}
		s, err := OpenStore(killOptions(dir))
		if err != nil {
			t.Fatal(err)
		}
		if len(ends) == 0 {
			t.Fatal("nothing was appended")
		}
		for p, end := range ends {
			l := s.Get(testID(1, p))
			if l == nil || l.End() < end {
				t.Fatalf("round %d, partition %d: ends at %d, %d was durable", round, p, l.End(), end)
			}
			if p == compactedChild {
				c := l.CleanPoints()
				_, records, _, err := l.DigestSome(0, c.Clean, 1<<40)
				_, batches, err2 := l.Checksum(c.Clean, l.End())
				// All records have the same key. The next run, which was interrupted, may have removed the last one for a newer one.
				if err := errors.Join(err, err2); err != nil || records > 1 || records == 0 && 0 < c.Clean && c.Clean == c.Verbatim || batches == 0 {
					t.Fatalf("round %d: %d records below the clean point, %d batches above: %+v, %v", round, records, batches, c, err)
				}
				cleaned = max(cleaned, c.Clean)
				continue
			}
			if _, err := readAll(l); err != nil {
				t.Fatalf("round %d: %v", round, err)
			}
		}
		t.Logf("round %d: %v durable, up to %d bytes placed", round, ends, placed)
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if cleaned == 0 || placed == 0 {
		t.Errorf("compacted up to offset %d and placed %d bytes: both must happen", cleaned, placed)
	}
}
