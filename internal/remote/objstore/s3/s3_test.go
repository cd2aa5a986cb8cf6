package s3

import (
	"cmp"
	"context"
	"encoding/pem"
	"errors"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// fails checks the text of an error, and its cause unless that is nil.
func fails(t *testing.T, err, cause error, text string) {
	t.Helper()
	if err == nil || cause != nil && !errors.Is(err, cause) || !strings.Contains(err.Error(), text) {
		t.Errorf("got %v, want %v with %q", err, cause, text)
	}
}

// serve returns a store with the object "a".
func serve(t *testing.T, o Options) (*teststore.Server, *Store) {
	t.Helper()
	mem := objstore.NewMem()
	must(t, mem.Put(t.Context(), "a", []byte("0123456789")))
	server := teststore.Serve(t, mem)
	o.Endpoint, o.KeysFile = server.Endpoint, cmp.Or(o.KeysFile, server.KeysFile)
	return server, open(t, o)
}

func open(t *testing.T, o Options) *Store {
	t.Helper()
	o.Region = "us-east-1"
	c, err := NewClient(o)
	must(t, err)
	t.Cleanup(c.Close)
	return c.Open(teststore.Bucket, "")
}

func readA(t *testing.T, s *Store) error { return s.ReadAt(t.Context(), "a", make([]byte, 4), 2) }

// first passes the first request with the method to i.
func first(server *teststore.Server, method string, i teststore.Interceptor) {
	var done atomic.Bool
	server.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
		if r.Method == method && !done.Swap(true) {
			i(w, r, next)
		} else {
			next(w, r)
		}
	})
}

func refuse(status int, code string) teststore.Interceptor {
	return func(w http.ResponseWriter, _ *http.Request, _ http.HandlerFunc) {
		if status == http.StatusMovedPermanently {
			w.Header().Set("X-Amz-Bucket-Region", "eu-west-1")
		}
		teststore.Refuse(w, status, code, "line\nbreak")
	}
}

func TestErrorsNameTheirCause(t *testing.T) {
	for _, c := range []struct {
		status int
		code   string
		cause  error
		text   string
	}{
		{404, "NoSuchBucket", objstore.ErrNoBucket, "create the bucket test"},
		{403, "AccessDenied", objstore.ErrDenied, "s3:ListBucket"},
		{403, "SignatureDoesNotMatch", objstore.ErrDenied, "store.keys"},
		{403, "QuotaExceeded", objstore.ErrFull, "raise the quota"},
		{507, "Unheard", objstore.ErrFull, "raise the quota"},
		{400, "ExpiredToken", objstore.ErrDenied, "expired"},
		{403, "RequestTimeTooSkewed", objstore.ErrDenied, "clocks"},
		{301, "PermanentRedirect", objstore.ErrDenied, `store.region = "eu-west-1"`},
		{400, "AuthorizationHeaderMalformed", objstore.ErrDenied, "store.region"},
		{403, "InvalidObjectState", nil, "lifecycle"},
		{503, "SlowDown", nil, `throttles requests (status 503, "SlowDown: line\nbreak")`},
	} {
		t.Run(c.code, func(t *testing.T) {
			t.Parallel()
			server, s := serve(t, Options{})
			var requests atomic.Int32
			server.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
				requests.Add(1)
				refuse(c.status, c.code)(w, r, next)
			})
			fails(t, readA(t, s), c.cause, c.text)
			if n := requests.Load(); n != 1 && c.status != 503 || n != attempts && c.status == 503 {
				t.Errorf("%d requests", n)
			}
		})
	}
}

func TestWritesAreRetried(t *testing.T) {
	t.Parallel()
	server, s := serve(t, Options{})
	var v objstore.Version
	for i, fault := range []teststore.Interceptor{refuse(503, "SlowDown"), refuse(409, "ConditionalRequestConflict"),
		func(_ http.ResponseWriter, r *http.Request, next http.HandlerFunc) { // the write succeeds, but its answer is lost
			next(httptest.NewRecorder(), r)
			panic(http.ErrAbortHandler)
		}} {
		first(server, http.MethodPut, fault)
		var err error
		v, err = s.Replace(t.Context(), "owner", []byte{byte(i)}, v)
		must(t, err)
	}
	first(server, http.MethodPut, refuse(500, "InternalError"))
	_, err := s.Replace(t.Context(), "owner", []byte("x"), "stale")
	fails(t, err, objstore.ErrChanged, "")
	first(server, http.MethodPut, refuse(404, "NoSuchKey"))
	_, err = s.Replace(t.Context(), "owner", []byte("x"), v)
	fails(t, err, objstore.ErrChanged, "")
	for _, status := range []int{200, 501} {
		first(server, http.MethodPut, refuse(status, "InternalError"))
		must(t, s.Copy(t.Context(), fmt.Sprint(status), s, "a", 10))
		must(t, s.checkSize(t.Context(), fmt.Sprint(status), 10))
	}
}

func TestServersThatIgnoreHeaders(t *testing.T) {
	server, s := serve(t, Options{})
	for _, header := range []string{"If-Match", "If-None-Match", "Range"} {
		server.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
			r.Header.Del(header)
			next(w, r)
		})
		if header == "Range" {
			fails(t, readA(t, s), errNoRanges, "")
		} else {
			fails(t, objstore.Probe(t.Context(), s, "probe"), objstore.ErrNoConditions, "ignores "+header)
		}
	}
	server.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
		if r.Method == http.MethodPut {
			refuse(501, "NotImplemented")(w, r, next)
		} else {
			next(w, r)
		}
	})
	fails(t, objstore.Probe(t.Context(), s, "probe"), objstore.ErrNoConditions, "")
}

func TestWrongAnswersAreNotAnEmptyStore(t *testing.T) {
	server, s := serve(t, Options{})
	first(server, http.MethodGet, func(w http.ResponseWriter, r *http.Request, _ http.HandlerFunc) { http.NotFound(w, r) })
	fails(t, readA(t, s), errNotS3, "")
	for body, cause := range map[string]error{"<html><body>Log in</body></html>": errNotS3,
		"<ListBucketResult><Contents><Key>b</Key></Contents><Contents><Key>a</Key></Contents></ListBucketResult>": errBadListing} {
		first(server, http.MethodGet, func(w http.ResponseWriter, _ *http.Request, _ http.HandlerFunc) { fmt.Fprint(w, body) })
		_, _, err := s.List(t.Context(), "", "")
		fails(t, err, cause, "")
	}
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	_, err := s.Folders(ctx, "", 1)
	fails(t, err, context.Canceled, "")
}

func TestStalledBodyIsRetried(t *testing.T) {
	t.Parallel()
	server, s := serve(t, Options{Stall: 500 * time.Millisecond})
	first(server, http.MethodGet, func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
		whole := httptest.NewRecorder()
		next(whole, r)
		for name, values := range whole.Header() {
			w.Header()[name] = values
		}
		w.WriteHeader(whole.Code)
		_ = http.NewResponseController(w).Flush()
		<-r.Context().Done()
	})
	must(t, readA(t, s))
}

func TestRequestsArePlainAndShareConnections(t *testing.T) {
	const parallel = 24
	server, s := serve(t, Options{})
	var mu sync.Mutex
	connections := map[string]bool{}
	for range 2 {
		var arrived, done sync.WaitGroup
		arrived.Add(parallel)
		server.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
			mu.Lock()
			connections[r.RemoteAddr] = true
			mu.Unlock()
			arrived.Done()
			arrived.Wait()
			next(w, r)
		})
		for range parallel {
			done.Go(func() {
				if err := readA(t, s); err != nil {
					t.Error(err)
				}
			})
		}
		done.Wait()
	}
	if len(connections) != parallel {
		t.Errorf("%d connections for %d downloads at once", len(connections), parallel)
	}
	server.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
		if h := strings.ToLower(fmt.Sprint(r.Header)); r.URL.RawQuery != "" || strings.Contains(h, "checksum") || strings.Contains(h, "streaming") {
			t.Errorf("request %s with %s", r.URL, h)
		}
		next(w, r)
	})
	must(t, s.Put(t.Context(), "large", make([]byte, 17<<20)))
}

func TestKeysAreReloaded(t *testing.T) {
	file := teststore.KeysFile(t, "former", "hunter2")
	_, s := serve(t, Options{KeysFile: file, Reload: time.Nanosecond})
	fails(t, readA(t, s), objstore.ErrDenied, file)
	must(t, os.Rename(teststore.KeysFile(t, teststore.AccessKey, "x"), file))
	must(t, readA(t, s))
	must(t, os.WriteFile(file, nil, 0o600))
	must(t, readA(t, s))
	must(t, os.Chmod(file, 0o644))
	_, err := readKeys(file, false)
	fails(t, err, nil, "chmod 600")
}

func TestInstanceRole(t *testing.T) {
	for _, name := range []string{"AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI", "AWS_CONTAINER_CREDENTIALS_FULL_URI"} {
		t.Setenv(name, "")
	}
	var attached atomic.Bool
	role := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !attached.Load():
			http.NotFound(w, r)
		case strings.HasSuffix(r.URL.Path, "/name"):
			fmt.Fprintf(w, `{"Code":"Success","AccessKeyId":%q,"SecretAccessKey":"x","Expiration":"2200-01-01T00:00:00Z"}`, teststore.AccessKey)
		default:
			fmt.Fprint(w, "name")
		}
	}))
	defer role.Close()
	_, s := serve(t, Options{Instance: true, InstanceEndpoint: role.URL, Reload: time.Nanosecond})
	fails(t, readA(t, s), objstore.ErrDenied, "cannot get the role")
	attached.Store(true)
	must(t, readA(t, s))
}

func TestPrivateAuthority(t *testing.T) {
	plain, _ := serve(t, Options{})
	server := httptest.NewUnstartedServer(plain)
	server.Config.ErrorLog = log.New(io.Discard, "", 0)
	server.StartTLS()
	defer server.Close()
	o := Options{Endpoint: server.URL, KeysFile: plain.KeysFile}
	fails(t, readA(t, open(t, o)), nil, "store.ca")
	o.CA = filepath.Join(t.TempDir(), "ca.pem")
	must(t, os.WriteFile(o.CA, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw}), 0o600))
	must(t, readA(t, open(t, o)))
	o.Endpoint = strings.Replace(plain.Endpoint, "http:", "https:", 1)
	fails(t, readA(t, open(t, o)), nil, "begins with http://")
}

func TestParseKeys(t *testing.T) {
	const pair = "aws_access_key_id = id\naws_secret_access_key = hunter2/+=\n"
	for _, text := range []string{pair, "[backup]\n" + pair + "region = x", "[a]\naws_access_key_id=other\n[default] # ours\n" + pair,
		strings.ReplaceAll(pair, "\n", " \r\n"), "; note\nexport AWS_ACCESS_KEY_ID='id'\nexport AWS_SECRET_ACCESS_KEY=\"hunter2/+=\" # note"} {
		if v, err := parseKeys(text); err != nil || v.AccessKeyID != "id" || v.SecretAccessKey != "hunter2/+=" {
			t.Errorf("%q: %v, %v", text, v, err)
		}
	}
	for text, want := range map[string]string{"": "is missing", "id,hunter2": "line 1", pair + pair: "line 3", "[a]\n" + pair + "[b]\n" + pair: "several profiles",
		"aws_secret_access_key = “hunter2”": "ASCII"} {
		if _, err := parseKeys(text); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
			t.Errorf("%q: %v, want %q", text, err, want)
		}
	}
}
