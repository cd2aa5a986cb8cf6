package authn

import (
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/textfile"
)

func writeFile(t *testing.T, content string) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(content), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

func TestReadKeys(t *testing.T) {
	keys := string(newProvider(t).keys)
	file := "file://" + writeFile(t, textfile.Mark+keys)
	bodies := map[string]string{
		"/keys":   keys,
		"/mixed":  strings.Replace(keys, "[", `[{"kty":"future"},{"kty":"RSA","n":7},{"kty":"oct","k":"c2VjcmV0"},`, 1),
		"/none":   `{"keys":[]}`,
		"/page":   "<html>internals</html>",
		"/object": `{"error":"internals"}`,
		"/huge":   keys + strings.Repeat(" ", maxKeysBytes),
	}
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch r.URL.Path {
		case "/moved":
			http.Redirect(w, r, "/keys", http.StatusFound)
		case "/to-file":
			http.Redirect(w, r, file, http.StatusFound)
		case "/down":
			http.Error(w, "internals", http.StatusServiceUnavailable)
		default:
			w.Header().Set("Cache-Control", "public, Max-Age=90, s-maxage=7")
			_, _ = io.WriteString(w, bodies[r.URL.Path]) // the client notices
		}
	}))
	defer s.Close()
	for path, n := range map[string]int{"/keys": 1, "/mixed": 1, "/moved": 1, "/none": 0} {
		if p, err := (&Tokens{KeysURL: s.URL + path}).read(t.Context()); err != nil || len(p.keys) != n || p.maxAge != 90*time.Second || p.exposed {
			t.Errorf("%s: %+v, %v", path, p, err)
		}
	}
	for path, cause := range map[string]string{"/to-file": "scheme", "/down": "503", "/page": "not a JWK set", "/object": "not a JWK set", "/huge": "larger"} {
		if _, err := (&Tokens{KeysURL: s.URL + path}).read(t.Context()); err == nil || !strings.Contains(err.Error(), cause) || strings.Contains(err.Error(), "internals") {
			t.Errorf("%s: %v", path, err)
		}
	}
	if p, err := (&Tokens{KeysURL: file}).read(t.Context()); err != nil || len(p.keys) != 1 || p.maxAge != keysEvery {
		t.Errorf("a file: %+v, %v", p, err)
	}
}

func TestAuthorityOfTheProvider(t *testing.T) {
	keys := newProvider(t).keys
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(keys) })) // the client notices
	s.Config.ErrorLog = log.New(io.Discard, "", 0)
	s.StartTLS()
	defer s.Close()
	tokens := &Tokens{KeysURL: s.URL}
	if _, err := tokens.read(t.Context()); err == nil || !strings.Contains(err.Error(), "certificate") {
		t.Errorf("without the authority: %v", err)
	}
	tokens.KeysCA = writeFile(t, "no PEM")
	if err := tokens.CheckAuthorities(); err == nil || !strings.Contains(err.Error(), tokens.KeysCA) {
		t.Errorf("a file without certificates: %v", err)
	}
	tokens.KeysCA = writeFile(t, string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: s.Certificate().Raw})))
	if p, err := tokens.read(t.Context()); err != nil || len(p.keys) != 1 {
		t.Errorf("with the authority: %+v, %v", p, err)
	}
}
