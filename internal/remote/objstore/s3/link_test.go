package s3

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
)

const linkObjectBytes = 1 << 20

// overLink returns a store whose server moves a piece of each body every second. It needs a synctest bubble.
func overLink(t *testing.T, o Options, piece int64) *Store {
	o.Endpoint, o.KeysFile = "http://127.0.0.1:1", teststore.KeysFile(t, "id", "secret")
	s := open(t, o)
	var serving sync.WaitGroup
	t.Cleanup(serving.Wait)
	s.c.transport.DialContext = func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		serving.Go(func() {
			defer far.Close()
			r, err := http.ReadRequest(bufio.NewReader(far))
			for err == nil && t.Context().Err() == nil {
				if _, err = io.CopyN(io.Discard, r.Body, piece); err == nil {
					time.Sleep(time.Second)
				}
			}
			if err != io.EOF {
				return
			}
			var size int64
			if r.Method == http.MethodGet {
				size = linkObjectBytes
			}
			_, err = fmt.Fprintf(far, "HTTP/1.1 200 OK\r\nConnection: close\r\nETag: \"e\"\r\nLast-Modified: %s\r\nContent-Length: %d\r\n\r\n",
				time.Now().UTC().Format(http.TimeFormat), size)
			for ; err == nil && size > 0; size -= piece {
				time.Sleep(time.Second)
				_, err = far.Write(make([]byte, min(piece, size)))
			}
		})
		return near, nil
	}
	return s
}

func TestCallsEndOnlyWithoutProgress(t *testing.T) {
	for piece, completes := range map[int64]bool{4 << 10: true, 10: false} {
		synctest.Test(t, func(t *testing.T) {
			s := overLink(t, Options{}, piece)
			_, _, read := s.Read(t.Context(), "a", linkObjectBytes)
			for _, err := range []error{read, s.Put(t.Context(), "a", make([]byte, linkObjectBytes))} {
				if (err == nil) != completes {
					t.Errorf("at %d bytes a second: %v", piece, err)
				}
			}
		})
	}
}

func TestUploadsShareTheRate(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s, began := overLink(t, Options{UploadRate: 64 << 10}, 2*linkObjectBytes), time.Now()
		var uploads sync.WaitGroup
		for range 8 {
			uploads.Go(func() {
				if err := s.Put(t.Context(), "a", make([]byte, linkObjectBytes)); err != nil {
					t.Error(err)
				}
			})
		}
		if uploads.Wait(); time.Since(began).Round(time.Second) != 128*time.Second {
			t.Errorf("8 MiB at 64 KiB/s took %v of simulated time", time.Since(began))
		}
	})
}

func TestEveryWriteHasEncryptionAndClass(t *testing.T) {
	server, s := serve(t, Options{Encryption: "aws:kms:dsse", KMSKey: "alias/a", StorageClass: "STANDARD_IA"})
	fails(t, s.Put(t.Context(), "b", []byte("x")), errNotEncrypted, "")
	server.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
		want := "  "
		if r.Method == http.MethodPut {
			want = "aws:kms:dsse alias/a STANDARD_IA"
		}
		const sse = "X-Amz-Server-Side-Encryption"
		if got := r.Header.Get(sse) + " " + r.Header.Get(sse+"-Aws-Kms-Key-Id") + " " + r.Header.Get("X-Amz-Storage-Class"); got != want {
			t.Errorf("%s %s has %q", r.Method, r.URL, got)
		}
		w.Header().Set(sse, "aws:kms:dsse")
		next(w, r)
	})
	must(t, s.Put(t.Context(), "b", []byte("x")))
	must(t, s.Copy(t.Context(), "c", s, "a", 10))
	must(t, objstore.Probe(t.Context(), s, "probe"))
	first(server, http.MethodPut, refuse(501, "NotImplemented"))
	fails(t, s.Put(t.Context(), "b", []byte("x")), nil, "store.encryption")
}

func TestIfMatchWithoutQuotes(t *testing.T) {
	// onlyForm serves If-Match in one form. It refuses the one with quotes, or ignores the one without.
	onlyForm := func(refusesQuoted, ignoresBare bool) *Store {
		server, s := serve(t, Options{})
		server.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
			if quoted := strings.Contains(r.Header.Get("If-Match"), `"`); quoted && refusesQuoted {
				refuse(412, "PreconditionFailed")(w, r, next)
				return
			} else if !quoted && ignoresBare {
				r.Header.Del("If-Match")
			}
			next(w, r)
		})
		return s
	}
	for _, s := range []*Store{onlyForm(true, false), onlyForm(false, true)} {
		_, err := s.Replace(t.Context(), "a", []byte("x"), "stale")
		fails(t, err, objstore.ErrChanged, "")
		must(t, objstore.Probe(t.Context(), s, "probe"))
	}
	fails(t, objstore.Probe(t.Context(), onlyForm(true, true), "probe"), objstore.ErrNoConditions, "ignores If-Match")
}

func TestOneWriteASecond(t *testing.T) {
	t.Parallel()
	server, s := serve(t, Options{})
	var refusedAt atomic.Pointer[time.Time]
	server.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
		now := time.Now()
		if last := refusedAt.Swap(&now); last == nil || now.Sub(*last) < time.Second {
			refuse(429, "TooManyRequests")(w, r, next)
		} else {
			next(w, r)
		}
	})
	must(t, s.Put(t.Context(), "b", []byte("x")))
}
