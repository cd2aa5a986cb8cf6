package metaclient

import (
	"context"
	"encoding/pem"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

func TestRequestToken(t *testing.T) {
	var issued atomic.Int32
	provider := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body) // so that the server notices when the client leaves
		w.Header().Set("Content-Type", "application/json")
		switch r.URL.Path {
		case "/silent":
			<-r.Context().Done()
		case "/refuses":
			w.WriteHeader(http.StatusUnauthorized)
			_, _ = io.WriteString(w, `{"error":"invalid_client","error_description":"wrong secret\u001b[2J"}`)
		default:
			issued.Add(1)
			_, _ = io.WriteString(w, `{"access_token":"t","token_type":"bearer","expires_in":3600}`)
		}
	}))
	provider.Config.ErrorLog = log.New(io.Discard, "", 0)
	provider.StartTLS()
	defer provider.Close()
	ca := filepath.Join(t.TempDir(), "ca.crt")
	if err := os.WriteFile(ca, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: provider.Certificate().Raw}), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		path, trustedBy string
		timeout         time.Duration
		code            int
		text            string
	}{
		{"/token", providerCA, time.Minute, cli.ExitOK, ""},
		{"/token", "ssl.ca.location", time.Minute, cli.ExitUnreachable, "the provider's certificate"},
		{"/refuses", providerCA, time.Minute, cli.ExitFailed, "401 Unauthorized: wrong secret"},
		{"/silent", providerCA, 200 * time.Millisecond, cli.ExitUnreachable, "the provider did not answer"},
	} {
		c, err := OpenTarget("test", Target{Bootstrap: []string{"127.0.0.1:1"}, Settings: map[string]string{"sasl.mechanism": "OAUTHBEARER", tt.trustedBy: ca,
			"sasl.oauthbearer.client.id": "app", "sasl.oauthbearer.client.secret": "s", "sasl.oauthbearer.token.endpoint.url": provider.URL + tt.path}})
		if err != nil {
			t.Fatal(err)
		}
		ctx, cancel := context.WithTimeout(t.Context(), tt.timeout)
		for range 2 {
			err := Explain("list topics", c.requestToken(ctx))
			if Code(err) != tt.code || err != nil && (!strings.Contains(err.Error(), tt.text) || !strings.Contains(err.Error(), provider.URL) || strings.Contains(err.Error(), "\x1b")) {
				t.Errorf("%+v: exit code %d, %v", tt, Code(err), err)
			}
		}
		cancel()
		c.Close()
	}
	if n := issued.Load(); n != 1 {
		t.Errorf("%d tokens were requested for two logins", n)
	}
}
