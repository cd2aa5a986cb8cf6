package membership

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"syscall"
	"time"

	"github.com/hashicorp/raft"
	"go.etcd.io/bbolt"
	berrors "go.etcd.io/bbolt/errors"
)

// bbolt has checksums only for its two meta pages. When it opens a file for writing, or checks one, it follows all other pages in a goroutine
// of its own, where damage ends the process with a panic. So this file checks the pages first. Their format, in the machine's byte order:
//
//	page            id 8 | type 2 | elements 2 | further pages 4 | elements | keys and values
//	branch element  distance to its key 4 | key length 4 | child page 8
//	leaf element    flags 4 | distance to its key 4 | key length 4 | value length 4
//	bucket value    root page 8 | sequence 8 | if the root is 0, its only page
const (
	pageHeader   = 16
	pageElement  = 16
	bucketHeader = 16
	pageBranch   = 1
	pageLeaf     = 2
	leafIsBucket = 1
)

// checkStore returns ErrCorrupt if the store's file is damaged. A file that is missing or empty is not.
func checkStore(path string) error {
	if info, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() == 0 {
		return nil
	}
	err := checkFile(path)
	var system syscall.Errno
	switch {
	case err == nil:
		return nil
	case errors.As(err, &system), errors.Is(err, berrors.ErrTimeout):
		return fmt.Errorf("open raft store %s: %w", path, err)
	case !errors.Is(err, berrors.ErrInvalid):
		err = fmt.Errorf("%w: %v", berrors.ErrInvalid, err)
	}
	return fmt.Errorf("%w: open raft store %s: %w", ErrCorrupt, path, err)
}

func checkFile(path string) (err error) {
	db, err := bbolt.Open(path, 0o600, &bbolt.Options{Timeout: time.Second, ReadOnly: true}) // reads only the meta pages
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, db.Close()) }()
	file, err := os.ReadFile(path)
	if err != nil {
		return err
	}
	return db.View(func(tx *bbolt.Tx) error {
		if int64(len(file)) < tx.Size() {
			return fmt.Errorf("the file has %d of %d bytes", len(file), tx.Size())
		}
		p := pages{file: file[:tx.Size()], size: uint64(db.Info().PageSize), seen: map[uint64]bool{}}
		if err := p.check(uint64(tx.Cursor().Bucket().Root()), nil, nil, true); err != nil {
			return err
		}
		return checkContent(tx)
	})
}

// pages are the used pages of a file.
type pages struct {
	file []byte
	size uint64
	seen map[uint64]bool
}

// check checks a page and those below it. Its keys must be at least low, and below high unless that is nil. The values of the top bucket are
// buckets, and no others are.
func (p *pages) check(id uint64, low, high []byte, top bool) error {
	count := uint64(len(p.file)) / p.size
	if id < 2 || id >= count {
		return fmt.Errorf("there is no page %d", id)
	}
	page := p.file[id*p.size:]
	end := id + 1 + uint64(binary.NativeEndian.Uint32(page[12:]))
	if binary.NativeEndian.Uint64(page) != id || end > count {
		return fmt.Errorf("page %d has a wrong header", id)
	}
	for i := id; i < end; i++ {
		if p.seen[i] {
			return fmt.Errorf("page %d is used twice", i)
		}
		p.seen[i] = true
	}
	if err := p.checkElements(page[:(end-id)*p.size], low, high, top); err != nil {
		return fmt.Errorf("page %d: %w", id, err)
	}
	return nil
}

// element is an element of a page.
type element struct {
	key, value []byte
	bucket     bool   // of a leaf
	child      uint64 // of a branch
}

func (p *pages) checkElements(page, low, high []byte, top bool) error {
	all, branch, err := elementsOf(page)
	if err != nil {
		return err
	}
	for i, e := range all {
		below := high
		if i+1 < len(all) {
			below = all[i+1].key
		}
		switch {
		case bytes.Compare(e.key, low) < 0 || below != nil && bytes.Compare(e.key, below) >= 0:
			err = errors.New("keys are out of order")
		case branch:
			err = p.check(e.child, e.key, below, top)
		case e.bucket != top || top && len(e.value) < bucketHeader:
			err = errors.New("an element has the wrong type")
		case top && binary.NativeEndian.Uint64(e.value) == 0:
			err = p.checkElements(e.value[bucketHeader:], nil, nil, false)
		case top:
			err = p.check(binary.NativeEndian.Uint64(e.value), nil, nil, false)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func elementsOf(page []byte) (all []element, branch bool, err error) {
	if len(page) < pageHeader {
		return nil, false, errors.New("the header is cut off")
	}
	kind, n := binary.NativeEndian.Uint16(page[8:]), int(binary.NativeEndian.Uint16(page[10:]))
	if branch = kind == pageBranch && n > 0; !branch && kind != pageLeaf || pageHeader+n*pageElement > len(page) {
		return nil, false, errors.New("wrong type or number of elements")
	}
	for i := range n {
		b := page[pageHeader+i*pageElement:]
		field := func(n int) uint64 { return uint64(binary.NativeEndian.Uint32(b[4*n:])) }
		e, at, keyBytes, valueBytes := element{bucket: field(0)&leafIsBucket != 0}, field(1), field(2), field(3)
		if branch {
			e, at, keyBytes, valueBytes = element{child: binary.NativeEndian.Uint64(b[8:])}, field(0), field(1), 0
		}
		if keyBytes == 0 || at+keyBytes+valueBytes > uint64(len(b)) {
			return nil, false, errors.New("an element is out of bounds")
		}
		e.key, e.value = b[at:at+keyBytes], b[at+keyBytes:at+keyBytes+valueBytes]
		all = append(all, e)
	}
	return all, branch, nil
}

// checkContent checks the buckets of a file whose pages are intact. Raft panics if it cannot read an entry.
func checkContent(tx *bbolt.Tx) error {
	entries, values := tx.Bucket(bucketEntries), tx.Bucket(bucketValues)
	switch {
	case tx.ID() <= 1: // as bbolt has created it
		return nil
	case entries == nil || values == nil:
		return errors.New("a bucket is missing")
	}
	return entries.ForEach(func(k, v []byte) error {
		if len(k) != 8 {
			return errors.New("the key of an entry is not an index")
		}
		return decodeEntry(binary.BigEndian.Uint64(k), v, new(raft.Log))
	})
}
