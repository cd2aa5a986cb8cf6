package objstore

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
	"runtime"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"
)

// ErrName is returned for a name that not every store can hold.
var ErrName = errors.New("invalid name of an object")

const (
	maxNameBytes = 512 // S3 allows 1,024 with the prefix
	maxPartBytes = 200

	baseTimeLimit  = time.Minute
	slowestPerByte = time.Second / (128 << 10)
)

// CheckName returns ErrName unless name consists of printable parts that are not empty and do not begin with a dot.
func CheckName(name string) error {
	valid := len(name) <= maxNameBytes && utf8.ValidString(name) &&
		!strings.ContainsFunc(name, func(r rune) bool { return r == '\\' || !unicode.IsPrint(r) })
	for part := range strings.SplitSeq(name, "/") {
		valid = valid && part != "" && part[0] != '.' && len(part) <= maxPartBytes
	}
	if !valid {
		return fmt.Errorf("%w: %.100q", ErrName, name)
	}
	return nil
}

// CheckFolder returns ErrName unless folder is empty, or a name followed by "/".
func CheckFolder(folder string) error {
	if folder == "" {
		return nil
	}
	name, ok := strings.CutSuffix(folder, "/")
	if !ok {
		return fmt.Errorf("%w: the folder %.100q does not end with /", ErrName, folder)
	}
	return CheckName(name)
}

// CheckRange returns ErrSize unless an object of the given size has length bytes at offset.
func CheckRange(offset int64, length int, size int64) error {
	if offset < 0 || offset > size || int64(length) > size-offset {
		return fmt.Errorf("%w: it has %d bytes, but %d are expected at position %d", ErrSize, size, length, offset)
	}
	return nil
}

// CheckLimit returns ErrSize if size is above limit.
func CheckLimit(size, limit int64) error {
	if size > limit {
		return fmt.Errorf("%w: it has %d bytes, but at most %d are expected", ErrSize, size, limit)
	}
	return nil
}

// CheckSize returns ErrSize unless size is as expected.
func CheckSize(size, expected int64) error {
	if size != expected {
		return fmt.Errorf("%w: it has %d bytes, but %d are expected", ErrSize, size, expected)
	}
	return nil
}

// TooManyFolders returns the error of Folders for more than limit folders.
func TooManyFolders(limit int) error { return fmt.Errorf("there are more than %d folders", limit) }

// TimeLimit returns how long a call may take that moves size bytes: a minute, and a second for each 128 KiB.
func TimeLimit(size int64) time.Duration {
	return baseTimeLimit + time.Duration(min(max(size, 0), 1<<32))*slowestPerByte
}

// VersionOf returns the version that Dir and Mem give to an object.
func VersionOf(data []byte) Version {
	return Version(hex.EncodeToString(Digest(sha256.New(), data)[:16]))
}

// Digest returns the hash of an object, and lets other goroutines run meanwhile. The runtime can hardly preempt the assembly code of a hash,
// so a chunk in one piece would hold up a processor, and any garbage collection, for over 100 ms.
func Digest(h hash.Hash, data []byte) []byte {
	for ; len(data) > pieceBytes; data = data[pieceBytes:] {
		h.Write(data[:pieceBytes])
		runtime.Gosched()
	}
	h.Write(data)
	return h.Sum(nil)
}

// Op names a method of Store.
type Op string

// The methods, as errors name them.
const (
	OpPut     Op = "write"
	OpReadAt  Op = "read from"
	OpRead    Op = "read"
	OpReplace Op = "replace"
	OpList    Op = "list"
	OpFolders Op = "list folders of"
	OpCopy    Op = "copy to"
	OpDelete  Op = "delete"
)

// Changes reports whether the method changes the store.
func (op Op) Changes() bool { return op == OpPut || op == OpReplace || op == OpCopy || op == OpDelete }

// Check checks the name or folder that the method was called with.
func (op Op) Check(name string) error {
	if op == OpList || op == OpFolders {
		return CheckFolder(name)
	}
	return CheckName(name)
}
