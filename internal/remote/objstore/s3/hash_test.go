package s3

import (
	"crypto/md5"
	"encoding/base64"
	"runtime"
	"sync/atomic"
	"testing"

	"github.com/chronik-io/chronik/internal/remote/objstore"
)

// Acknowledgements must not wait for the checksum of a chunk.
func TestOthersRunWhileAnObjectIsHashed(t *testing.T) {
	defer runtime.GOMAXPROCS(runtime.GOMAXPROCS(1))
	data := make([]byte, 16<<20+1)
	for i := range data {
		data[i] = byte(i % 251)
	}
	var u upload
	for name, hash := range map[string]func(){"Content-MD5": func() { u = newUpload(data) }, "the version": func() { objstore.VersionOf(data) }} {
		var done atomic.Bool
		go func() {
			hash()
			done.Store(true)
		}()
		turns := 0
		for ; !done.Load(); turns++ {
			runtime.Gosched()
		}
		if turns < 32 {
			t.Errorf("another goroutine had %d turns while %s was computed", turns, name)
		}
	}
	defer u.End()
	if sum := md5.Sum(data); u.md5 != base64.StdEncoding.EncodeToString(sum[:]) {
		t.Errorf("Content-MD5 is %s, want that of %x", u.md5, sum)
	}
}
