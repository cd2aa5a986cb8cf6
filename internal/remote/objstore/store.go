package objstore

import (
	"context"
	"errors"
	"time"
)

// Errors of a Store; match with errors.Is. Any other error may pass, and leaves it open whether a change has happened or will happen.
var (
	// ErrNotFound is returned for an object that does not exist in a bucket or directory that does.
	ErrNotFound = errors.New("object does not exist")
	// ErrChanged is returned by Replace if the object is not at the expected version.
	ErrChanged = errors.New("object has changed")
	// ErrSize is returned for an object that is shorter than the range, or larger than the limit.
	ErrSize = errors.New("object has the wrong size")
	// ErrDenied is returned for wrong credentials and missing rights.
	ErrDenied = errors.New("access to the store is denied")
	// ErrNoBucket is returned if the bucket or the directory does not exist.
	ErrNoBucket = errors.New("bucket or directory does not exist")
	// ErrNoConditions is returned by Replace for a store that refuses or ignores conditional writes.
	ErrNoConditions = errors.New("the store does not support conditional writes")
)

// Version identifies the content of an object for Replace. The zero value stands for an object that does not exist.
type Version string

// Object is an entry of a listing.
type Object struct {
	Name     string
	Size     int64
	Modified time.Time
}

// MaxList is the most entries that one call of List returns.
const MaxList = 1000

// Store holds objects. Names are relative to its URL, with "/" between their parts. Each call has a time limit of its own and returns
// when ctx ends. No call uses a slice after it has returned. All methods may be called from any goroutine.
type Store interface {
	// Put stores an object whole or not at all, durably. A repeated call must have the same data.
	Put(ctx context.Context, name string, data []byte) error
	// ReadAt fills dst with the bytes of an object from offset on.
	ReadAt(ctx context.Context, name string, dst []byte, offset int64) error
	// Read returns a whole object of at most limit bytes.
	Read(ctx context.Context, name string, limit int64) ([]byte, Version, error)
	// Replace stores an object only if it is at version old.
	Replace(ctx context.Context, name string, data []byte, old Version) (Version, error)
	// List returns the objects below folder, which ends with "/" or is empty, whose names sort after the name after, in the order of
	// their bytes. The listing has ended when more is false.
	List(ctx context.Context, folder, after string) (objects []Object, more bool, err error)
	// Folders returns the names of the folders directly in folder, sorted and without "/". It fails if there are more than limit.
	Folders(ctx context.Context, folder string, limit int) ([]string, error)
	// Copy is Put with the size bytes of an object of the store from, which may be this one. Within one server they do not pass this node.
	Copy(ctx context.Context, name string, from Store, source string, size int64) error
	// Delete removes an object. It returns nil if the object does not exist.
	Delete(ctx context.Context, name string) error
	// String returns the URL, without secrets.
	String() string
}
