package metalog

import (
	"context"
	"errors"
	"io/fs"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/storage/vfs"
)

// memoryCopy returns a disk in memory with the files of a directory under /meta.
func memoryCopy(t *testing.T, dir string) *vfs.Mem {
	t.Helper()
	disk := vfs.NewMem()
	err := filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		rel, _ := filepath.Rel(dir, path)
		to := filepath.Join("/meta", rel)
		if err != nil || d.IsDir() {
			return errors.Join(err, disk.MkdirAll(to, 0o700), disk.SyncDir(filepath.Dir(to)))
		}
		b, err := os.ReadFile(path)
		return errors.Join(err, vfs.WriteFileAtomic(disk, to, b, 0o600))
	})
	if err != nil {
		t.Fatal(err)
	}
	return disk
}

// One of three voters takes the log over after the others are lost. The power fails at some point, and the takeover is repeated. Afterwards the
// member leads alone, with everything that it had.
func TestTakeOverCanBeRepeated(t *testing.T) {
	c := newTestCluster(t, 3, 3)
	l := c.lead(0)
	c.propose(l, 0, 30)
	c.agree(l)
	for i := range c.members {
		c.stop(i)
	}
	interrupted := 0
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 21))
		disk := memoryCopy(t, c.dirs[0])
		o := soloOptions(disk, "/meta", 2)
		o.Self, o.Genesis.Founders, o.SlotBytes = c.members[0], c.members, 256<<10
		faulty := vfs.NewFaulty(disk)
		faulty.Inject(vfs.Rule{Ops: vfs.OpWrite | vfs.OpSync, Skip: rng.IntN(25), Err: errors.New("power failure")})
		o.FS = faulty
		if _, err := TakeOver(o, setConfig("after", "1")); err != nil {
			interrupted++
			disk = disk.Crash(rng)
			o.FS, o.Boot = disk, 3
			if _, err := TakeOver(o, setConfig("after", "1")); err != nil {
				t.Fatalf("seed %d: repeated: %v", seed, err)
			}
		}
		st, err := ReadStopped(disk, "/meta", c.members)
		if err != nil || len(st.Voters) != 1 || st.Voters[0] != o.Self || st.Epoch < 1<<20 || st.Image.Config(metadata.ResourceBroker, "1")["after"] != "1" {
			t.Fatalf("seed %d: %+v, %v", seed, st, err)
		}
		o.FS, o.Boot = disk, 4
		alone := openSolo(t, o)
		waitLeader(t, alone)
		if _, err := alone.Propose(context.Background(), setConfig("new", "1")); err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		if im := alone.Image(); im.Config(metadata.ResourceBroker, "29")["n"] != "29" || len(im.Voters()) != 1 {
			t.Errorf("seed %d: voters %v, and the log has lost entries", seed, im.Voters())
		}
		if err := alone.Close(); err != nil {
			t.Error(err)
		}
	}
	if interrupted < 10 {
		t.Errorf("only %d of 50 takeovers were interrupted", interrupted)
	}
}

// A damaged log stops the only voter, which nobody can repair. A takeover lets it continue with what is left.
func TestTakeOverOfADamagedLog(t *testing.T) {
	dir := t.TempDir()
	l := openSolo(t, soloOptions(vfs.OS, dir, 1))
	waitLeader(t, l)
	for _, v := range []string{"zero", "first", "second", "third"} {
		if _, err := l.Propose(context.Background(), setConfig(v, v)); err != nil {
			t.Fatal(err)
		}
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	damageMiddle(t, dir, `"second"`)
	o := soloOptions(vfs.OS, dir, 2)
	if st, err := ReadStopped(vfs.OS, dir, o.Genesis.Founders); err != nil || st.Fault == nil {
		t.Fatalf("%+v, %v", st, err)
	}
	if _, err := TakeOver(o, func(*metadata.Image) ([]metadata.Event, error) { return nil, nil }); err != nil {
		t.Fatal(err)
	}
	l = openSolo(t, soloOptions(vfs.OS, dir, 3))
	waitLeader(t, l)
	defer l.Close()
	if c := l.Image().Config(metadata.ResourceBroker, "1"); c["zero"] != "zero" || c["third"] != "" {
		t.Errorf("settings %v", c)
	}
	if _, err := l.Propose(context.Background(), setConfig("fourth", "4")); err != nil {
		t.Fatal(err)
	}
}
