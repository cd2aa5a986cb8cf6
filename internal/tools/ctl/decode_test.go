package ctl

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// registryShell has a topic whose third record has an unknown schema, and a registry that needs a password.
func registryShell(t *testing.T) (sh shell, url string) {
	_, sh = newShell(t, kfake.SeedTopics(1, "orders", "copy"))
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if user, password, _ := r.BasicAuth(); user != "anna" || password != "s3cret" {
			w.WriteHeader(http.StatusUnauthorized)
		} else if r.URL.Path != "/schemas/ids/1" {
			http.Error(w, `{"error_code":40403}`, http.StatusNotFound)
		} else {
			fmt.Fprint(w, `{"schema":"\"long\""}`)
		}
	}))
	t.Cleanup(server.Close)
	const one = "\x00\x00\x00\x00\x01"
	inHeader := kgo.StringRecord("\x06")
	inHeader.Headers = []kgo.RecordHeader{{Key: "__value_schema_id", Value: []byte(one)}}
	produceAll(t, recordClient(t, sh, kgo.DefaultProduceTopic("orders")), kgo.KeyStringRecord(one+"\x02", one+"\xfe\xff\xff\xff\xff\xff\xff\xff\xff\x01"),
		kgo.KeyStringRecord("k", "plain"), kgo.StringRecord("\x00\x00\x00\x00\x02\x00"), inHeader)
	return sh, strings.Replace(server.URL, "//", "//anna:s3cret@", 1)
}

func TestConsumeDecodes(t *testing.T) {
	t.Parallel()
	sh, url := registryShell(t)
	const first = "9223372036854775807\nplain\n"
	for _, c := range []struct {
		args, out, err string
		code           int
	}{
		{"-o :end", first, "decode the value of orders-0 at offset 2: the registry", cli.ExitFailed},
		{"-o :end --keep-going", first + "3\n", "does not have schema 2", cli.ExitPartial},
		{"-n 2 -f %k,", "1,k,", "not the original", 0},
		{"-n 1 -f %k --decode value", "\x00\x00\x00\x00\x01\x02", "", 0},
		{"-g billing", first, "at offset 2", cli.ExitFailed},
		{"-g billing", "", "at offset 2", cli.ExitFailed}, // it was not committed
		{"--registry " + strings.Replace(url, "s3cret", "s3cret2", 1), "", "HTTP 401", cli.ExitDenied},
		{"--registry http://anna:s3cret/@127.0.0.1", "", "must be one URL", cli.ExitUsage},
		{"--registry anna:s3cret@127.0.0.1", "", "must be one URL", cli.ExitUsage},
		{"--registry-user bob", "", "cannot be combined", cli.ExitUsage},
		{"--registry-ca ca.crt", "", "https", cli.ExitUsage},
		{"--registry= --keep-going", "", "need --registry", cli.ExitUsage},
		{"--registry= --message M", "", "needs --registry", cli.ExitUsage},
	} {
		r := sh.run(t, strings.Fields("consume orders --registry "+url+" "+c.args)...)
		if r.code != c.code || r.out != c.out || !strings.Contains(r.err, c.err) || strings.Contains(r.err, "s3cret") {
			t.Errorf("%s: %+v", c.args, r)
		}
	}
}

func TestConsumeChoosesAmongTwoMessages(t *testing.T) {
	t.Parallel()
	_, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	const schema = `syntax = "proto3"; message M { map<string, string> m = 1;
		message A { string a = 1; } message B { string b = 1; } }`
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"schemaType":"PROTOBUF","schema":%q}`, schema)
	}))
	t.Cleanup(server.Close)
	produceAll(t, recordClient(t, sh, kgo.DefaultProduceTopic("orders")), kgo.StringRecord("\x00\x00\x00\x00\x01\x04\x00\x02\x0a\x01x"))
	consume := "consume orders -n 1 --registry " + server.URL
	if r := sh.run(t, strings.Fields(consume)...); r.code != cli.ExitFailed || !strings.Contains(r.err, "--message") {
		t.Errorf("without a choice: %+v", r)
	}
	if r := sh.run(t, strings.Fields(consume+" --message M.B")...); r.code != 0 || r.out != `{"b":"x"}`+"\n" {
		t.Errorf("with a choice: %+v", r)
	}
}

func TestProduceWritesTheOriginalOfDecodedRecords(t *testing.T) {
	t.Parallel()
	sh, url := registryShell(t)
	sh.env = map[string]string{"CHRONIK_REGISTRY_PASSWORD": "s3cret"}
	sh.in = sh.run(t, "consume", "orders", "-o", ":end", "-o", "jsonl", "--keep-going", "--registry", strings.Replace(url, "anna:s3cret@", "", 1), "--registry-user", "anna").out
	for _, want := range []string{`"keyDecoded":1,"valueSchema":{"id":1,"type":"AVRO"},"valueDecoded":9223372036854775807}`, `"value":"plain"}`, `"valueError":"the registry`} {
		if !strings.Contains(sh.in, want) {
			t.Errorf("no %s in\n%s", want, sh.in)
		}
	}
	if r := sh.run(t, "produce", "copy", "-f", "jsonl"); r.code != 0 || !strings.Contains(r.err, "valueDecoded are ignored") {
		t.Errorf("%+v", r)
	}
	read := func(topic string) string {
		return sh.run(t, "consume", topic, "-o", ":end", "-f", `%k %v %d %h{%k=%v}\n`).out
	}
	if got, want := read("copy"), read("orders"); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
