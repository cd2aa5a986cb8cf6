package top

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/registry"
)

func undecoded(_ *kgo.Record, _ string, data []byte) []byte { return data }

func TestRecordsAreDecoded(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/schemas/ids/1" {
			http.Error(w, `{"error_code":40403}`, http.StatusNotFound)
			return
		}
		fmt.Fprint(w, `{"schema":"\"string\""}`)
	}))
	defer server.Close()
	address, _ := url.Parse(server.URL)
	d := newDecoding(registry.Config{URL: address}, nil)
	defer d.close()
	var kept []record
	for range 30 { // a loaded machine may miss the short timeout
		d.failedAt = epoch.AddDate(-100, 0, 0)
		decode, done := d.round(t.Context())
		kept = withRecords(nil, []*kgo.Record{kgo.KeyStringRecord("\x00\x00\x00\x00\x02", "\x00\x00\x00\x00\x01\x04a\x1b")}, 1, 0, decode)
		if done(); d.failedAt.Before(epoch.AddDate(-99, 0, 0)) {
			break
		}
	}
	if r := kept[0]; r.value != `"a\u001b"` || r.size != 8 || r.key != `\x00\x00\x00\x00\x02` || !strings.Contains(d.trouble, "does not have schema 2") {
		t.Errorf("%+v, %s", r, d.trouble)
	}
}
