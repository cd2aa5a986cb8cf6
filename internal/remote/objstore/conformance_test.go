package objstore_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"slices"
	"strconv"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/objstore/s3"
	"github.com/chronik-io/chronik/internal/storage/vfs"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
)

func must(t testing.TB, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func wantErr(t testing.TB, err, want error) {
	t.Helper()
	if !errors.Is(err, want) {
		t.Errorf("got %v, want %v", err, want)
	}
}

func holds(t testing.TB, s objstore.Store, name string, want []byte) {
	t.Helper()
	if got, _, err := s.Read(t.Context(), name, int64(len(want))); err != nil || !bytes.Equal(got, want) {
		t.Errorf("%s has %.20q (%v), want %.20q", name, got, err, want)
	}
}

func readErr(ctx context.Context, s objstore.Store, name string, limit int64) error {
	_, _, err := s.Read(ctx, name, limit)
	return err
}

func replaceErr(ctx context.Context, s objstore.Store, name, data string, old objstore.Version) error {
	_, err := s.Replace(ctx, name, []byte(data), old)
	return err
}

func listAll(t testing.TB, s objstore.Store, folder, after string) (names []string) {
	t.Helper()
	for more := true; more; {
		var page []objstore.Object
		var err error
		if page, more, err = s.List(t.Context(), folder, after); err != nil || len(page) > objstore.MaxList || more && len(page) == 0 {
			t.Fatalf("List: %d entries, more %v, %v", len(page), more, err)
		}
		for _, o := range page {
			names, after = append(names, o.Name), o.Name
		}
	}
	return names
}

// opener returns another empty store of the same server.
type opener func(*testing.T) objstore.Store

func prefixes(c *s3.Client) opener {
	var n atomic.Int32
	return func(*testing.T) objstore.Store { return c.Open(teststore.Bucket, fmt.Sprintf("a b/p%d", n.Add(1))) }
}

func TestConformance(t *testing.T) {
	t.Run("memory", func(t *testing.T) { conform(t, func(*testing.T) objstore.Store { return objstore.NewMem() }) })
	t.Run("faulty", func(t *testing.T) {
		conform(t, func(*testing.T) objstore.Store { return objstore.NewFaulty(objstore.NewMem()) })
	})
	t.Run("directory", func(t *testing.T) {
		conform(t, func(t *testing.T) objstore.Store {
			return objstore.NewDir(t.TempDir(), objstore.DirOptions{FS: unsynced{vfs.OS}})
		})
	})
	t.Run("s3", func(t *testing.T) {
		mem := objstore.NewMem()
		mem.PageSize = 300
		server := teststore.Serve(t, mem)
		c, err := s3.NewClient(s3.Options{Endpoint: server.Endpoint, Region: "us-east-1", KeysFile: server.KeysFile})
		must(t, err)
		conform(t, prefixes(c))
	})
}

// unsynced saves the time of syncs, which TestDirSurvivesPowerLoss checks.
type unsynced struct{ vfs.FS }

type unsyncedFile struct{ vfs.File }

func (unsynced) SyncDir(string) error { return nil }
func (unsyncedFile) Sync() error      { return nil }

func (u unsynced) OpenFile(name string, flag int, perm fs.FileMode) (vfs.File, error) {
	f, err := u.FS.OpenFile(name, flag, perm)
	return unsyncedFile{f}, err
}

func conform(t *testing.T, open opener) {
	for name, check := range map[string]func(*testing.T, opener){"read": conformRead, "replace": conformReplace, "race": conformRace,
		"list": conformList, "pages": conformPages, "copy": conformCopy, "refusals": conformRefusals} {
		t.Run(name, func(t *testing.T) { check(t, open) })
	}
}

func conformRead(t *testing.T, open opener) {
	s, ctx, data := open(t), t.Context(), bytes.Repeat([]byte("0123456789a"), 60_000)
	size, name := int64(len(data)), "c/ä +%20=&/x.chunk"
	must(t, s.Put(ctx, name, data))
	must(t, s.Put(ctx, name, data))
	must(t, s.Put(ctx, "empty", nil))
	holds(t, s, name, data)
	holds(t, s, "empty", nil)
	for _, r := range [][2]int64{{0, 1}, {0, size}, {7, size - 9}, {size - 1, 1}, {size, 0}} {
		got := make([]byte, r[1])
		if err := s.ReadAt(ctx, name, got, r[0]); err != nil || !bytes.Equal(got, data[r[0]:r[0]+r[1]]) {
			t.Errorf("range %v is wrong: %v", r, err)
		}
	}
	for _, offset := range []int64{-1, size - 1, size, size + 5, 1<<63 - 1} {
		wantErr(t, s.ReadAt(ctx, name, make([]byte, 2), offset), objstore.ErrSize)
	}
	wantErr(t, s.ReadAt(ctx, "empty", make([]byte, 1), 0), objstore.ErrSize)
	wantErr(t, readErr(ctx, s, name, size-1), objstore.ErrSize)
	must(t, s.Delete(ctx, name))
	for _, gone := range []string{name, "never/there"} {
		wantErr(t, readErr(ctx, s, gone, size), objstore.ErrNotFound)
		wantErr(t, s.ReadAt(ctx, gone, make([]byte, 1), 0), objstore.ErrNotFound)
		must(t, s.Delete(ctx, gone))
	}
}

func conformReplace(t *testing.T, open opener) {
	s, ctx := open(t), t.Context()
	first, err := s.Replace(ctx, "c/owner", []byte("1"), "")
	must(t, err)
	if _, v, err := s.Read(ctx, "c/owner", 1); v != first || v == "" {
		t.Errorf("Read returns version %q (%v), Replace %q", v, err, first)
	}
	wantErr(t, replaceErr(ctx, s, "c/owner", "x", ""), objstore.ErrChanged)
	must(t, replaceErr(ctx, s, "c/owner", "2", first))
	wantErr(t, replaceErr(ctx, s, "c/owner", "x", first), objstore.ErrChanged)
	wantErr(t, replaceErr(ctx, s, "c/missing", "x", first), objstore.ErrChanged)
	holds(t, s, "c/owner", []byte("2"))
	must(t, s.Put(ctx, "c/probe", []byte("left behind")))
	must(t, objstore.Probe(ctx, s, "c/probe"))
	if got := listAll(t, s, "", ""); !slices.Equal(got, []string{"c/owner"}) {
		t.Errorf("objects: %q", got)
	}
}

func conformRace(t *testing.T, open opener) {
	s, ctx := open(t), t.Context()
	var version objstore.Version
	for round := range 3 { // few, because SeaweedFS lets each loser wait for a second
		var wins atomic.Int32
		var wg sync.WaitGroup
		for i := range 4 {
			wg.Go(func() {
				if err := replaceErr(ctx, s, "owner", fmt.Sprint(round, i), version); err == nil {
					wins.Add(1)
				} else {
					wantErr(t, err, objstore.ErrChanged)
				}
			})
		}
		wg.Wait()
		var err error
		if _, version, err = s.Read(ctx, "owner", 10); err != nil || wins.Load() != 1 {
			t.Fatalf("round %d has %d winners (%v)", round, wins.Load(), err)
		}
	}
}

func conformList(t *testing.T, open opener) {
	s, ctx := open(t), t.Context()
	all := []string{"c/1/a", "c/1/b", "c/10/a", "c/2/x/a", "c/owner", "d/a"}
	for _, name := range append(all, "e/f/gone") {
		must(t, s.Put(ctx, name, []byte(name)))
	}
	must(t, s.Delete(ctx, "e/f/gone"))
	for _, c := range []struct {
		folder, after string
		want          []string
	}{{"", "", all}, {"c/", "", all[:5]}, {"c/1/", "", all[:2]}, {"c/", "c/1/a", all[1:5]}, {"", "c/1/zz", all[2:]}, {"d/", "c/owner", all[5:]}, {"c/", "d/a", nil}, {"e/", "", nil}} {
		if got := listAll(t, s, c.folder, c.after); !slices.Equal(got, c.want) {
			t.Errorf("List(%q, %q) = %q, want %q", c.folder, c.after, got, c.want)
		}
	}
	if page, _, err := s.List(ctx, "d/", ""); err != nil || len(page) != 1 || page[0].Size != 3 || page[0].Modified.IsZero() {
		t.Errorf("List = %v, %v", page, err)
	}
	if got, err := s.Folders(ctx, "c/", 3); err != nil || !slices.Equal(got, []string{"1", "10", "2"}) {
		t.Errorf("Folders = %q, %v", got, err)
	}
	if got, err := s.Folders(ctx, "c/", 2); err == nil {
		t.Errorf("Folders = %q beyond its limit", got)
	}
}

func conformPages(t *testing.T, open opener) {
	s := open(t)
	var want []string
	for i := range objstore.MaxList + 20 {
		want = append(want, "t/"+strconv.Itoa(i%12)+"/"+strconv.Itoa(i))
		must(t, s.Put(t.Context(), want[i], []byte{1}))
	}
	slices.Sort(want)
	if got := listAll(t, s, "t/", ""); !slices.Equal(got, want) {
		t.Errorf("got %d names, want %d, sorted", len(got), len(want))
	}
}

func conformCopy(t *testing.T, open opener) {
	s, ctx, data := open(t), t.Context(), bytes.Repeat([]byte("abc"), 100_000)
	size := int64(len(data))
	for i, from := range []objstore.Store{s, open(t), objstore.NewMem()} {
		name := fmt.Sprint("to/", i)
		must(t, from.Put(ctx, "from/a b", data))
		wantErr(t, s.Copy(ctx, name, from, "from/a b", size-1), objstore.ErrSize)
		wantErr(t, s.Copy(ctx, name, from, "from/a b", size+1), objstore.ErrSize)
		wantErr(t, s.Copy(ctx, name, from, "from/missing", size), objstore.ErrNotFound)
		wantErr(t, readErr(ctx, s, name, size), objstore.ErrNotFound)
		must(t, s.Copy(ctx, name, from, "from/a b", size))
		must(t, from.Delete(ctx, "from/a b"))
		holds(t, s, name, data)
	}
}

func conformRefusals(t *testing.T, open opener) {
	s := open(t)
	for _, name := range []string{"", "/a", "a/", "a//b", "../a", "a/../../b", ".tmp/a", "a\x00", "a\\b", "\xff"} {
		wantErr(t, s.Put(t.Context(), name, nil), objstore.ErrName)
		wantErr(t, s.Delete(t.Context(), name), objstore.ErrName)
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	wantErr(t, s.Put(ctx, "a", nil), context.Canceled)
	_, _, err := s.List(ctx, "", "")
	wantErr(t, err, context.Canceled)
}
