package ctl

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// piped runs a command with input. It expects an exit code, exactly this output, and a text on standard error.
func (s shell) piped(t *testing.T, in, args string, code int, out, hint string) {
	t.Helper()
	s.in = in
	if r := s.run(t, strings.Fields(args)...); r.code != code || out != "*" && r.out != out || !strings.Contains(r.err, hint) || strings.Contains(r.out+r.err, "s3cret") {
		t.Errorf("%s: %.600s", args, fmt.Sprintf("%+v", r))
	}
}

func TestConsumeFilters(t *testing.T) {
	t.Parallel()
	_, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	sh.piped(t, `{"value":"tea"}
{"key":"a","value":"green tea","headers":[{"key":"h","value":"1"}]}
{"key":"ab","value":"milk","headers":[{"key":"h","value":"2"}]}
{"key":"","value":"tea"}`, "produce orders -f jsonl", 0, "", "")
	for args, want := range map[string]string{"-k a": "1", "-k a -k ab": "12", "--key=": "3", "-H h": "12", "-H h=2": "2", "--contains tea": "013",
		"--contains tea -H h": "1", "-H h -n 1": "1"} {
		sh.piped(t, "", "consume orders -o :end -f %o "+args, 0, want, "")
	}
	sh.piped(t, "", "consume orders -o :end -H h -H g", 0, "", "no match among 4 records")
	sh.piped(t, "", "consume orders -k a -g billing", cli.ExitUsage, "", "would lose")
	sh.piped(t, "", "consume orders -k a -g workers --group-protocol share", cli.ExitUsage, "", "would lose")
}

// The partitions are those that kcat chose for these keys.
func TestProduceHashesKeysLikeLibrdkafka(t *testing.T) {
	t.Parallel()
	_, sh := newShell(t, kfake.SeedTopics(6, "users"))
	for key, partition := range map[string]string{"u1": "2", "u2": "0", "u3": "2"} {
		sh.piped(t, "\n", "produce users -Z --key-hash crc32 -k "+key, 0, "", "")
		sh.piped(t, `{"partition":9,"value":null,"key":"`+key+`"}`, "produce users -f jsonl --ignore partition --key-hash crc32", 0, "", "")
		sh.piped(t, "", "consume users -o :end -f %p -k "+key, 0, partition+partition, "")
	}
}

func TestProduceFollowsTheSizeLimit(t *testing.T) {
	t.Parallel()
	cluster, sh := newShell(t)
	sh.piped(t, "", "topic create small -p 1 -c max.message.bytes=2000", 0, "*", "")
	sh.piped(t, strings.Repeat(strings.Repeat("x", 900)+"\n", 20), "produce small", 0, "", "")
	sh.piped(t, "a\n"+strings.Repeat("x", 3000)+"\nb\n", "produce small", cli.ExitPartial, "", "exceeds the topic's max.message.bytes")
	sh.piped(t, "", "consume small -o 20:end", 0, "a\nb\n", "")
	sh.piped(t, strings.Repeat("x", 3000), "produce small --acks 0", cli.ExitFailed, "", "max.message.bytes")
	sh.piped(t, "", "topic create large -p 1 -c max.message.bytes=8000000", 0, "*", "")
	cluster.ControlKey(int16(kmsg.DescribeConfigs), func(r kmsg.Request) (kmsg.Response, error, bool) {
		cluster.KeepControl()
		resp := r.ResponseKind().(*kmsg.DescribeConfigsResponse)
		resp.Resources = []kmsg.DescribeConfigsResponseResource{{ErrorCode: kerr.TopicAuthorizationFailed.Code}}
		return resp, nil, true
	})
	sh.piped(t, "a\n"+strings.Repeat("x", 2_000_000)+"\nbb\n", "produce large", 0, "", "")
	sh.piped(t, "", "consume large -o :end -f %V,", 0, "1,2000000,2,", "")
	sh.piped(t, strings.Repeat(strings.Repeat("x", 900)+"\n", 20), "produce small --max-message-bytes 2000", 0, "", "")
}

func TestCopyToATopicLikeTheSource(t *testing.T) {
	t.Parallel()
	_, sh := newShell(t, kfake.SeedTopics(1, "one"))
	const first, second = `{"topic":"from","partition":0,"value":"a"}` + "\n", `{"topic":"from","partition":2,"value":"b"}`
	sh.piped(t, "", "topic create from -p 3 -c retention.ms=1234567", 0, "*", "")
	sh.piped(t, first+second, "produce elsewhere -f jsonl", cli.ExitFailed, "", "--like SOURCE")
	sh.piped(t, "", "topic create like --like from", 0, "*", "")
	sh.piped(t, first+second, "produce like -f jsonl", 0, "", "")
	if r := sh.run(t, "config", "get", "like"); !strings.Contains(r.out, "1234567") {
		t.Errorf("%+v", r)
	}
	sh.piped(t, first+second, "produce one -f jsonl", cli.ExitFailed, "", "tail -n +2 FILE")
}

func TestRegistryOfAProfile(t *testing.T) {
	t.Parallel()
	sh, url := registryShell(t)
	url = strings.Replace(url, "anna:s3cret@", "", 1)
	sh.home = t.TempDir()
	secret := filepath.Join(sh.home, "secret")
	if err := os.WriteFile(secret, []byte("s3cret\r\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	sh.piped(t, "", "profile add p --registry http://anna:s3cret@127.0.0.1", cli.ExitUsage, "", "no login")
	for _, password := range []string{"file:" + secret, "s3cret"} {
		sh.piped(t, "", "profile add p --replace --registry-user anna --registry "+url+" -X schema.registry.password="+password, 0, "*", "")
		sh.piped(t, "", "consume orders --profile p -n 1 --decode key -k 1 -f %o", 0, "0", "")
	}
	sh.piped(t, "", "consume orders --profile p -n 1 -f %k", 0, "\x00\x00\x00\x00\x01\x02", "")
	sh.piped(t, "", "consume orders --profile p -n 1 --decode value --contains 922337 -f %o", 0, "0", "")
	sh.piped(t, "", "consume orders --profile p -n 1 --registry "+url+"/other", cli.ExitDenied, "", "HTTP 401")
	sh.piped(t, "", "consume orders --profile p -n 1 --decode value -X schema.registry.url="+url+"/other", cli.ExitDenied, "", "HTTP 401")

	sh.piped(t, "7\n\"x\"\n", "produce copy --profile p --schema 1", cli.ExitFailed, "", `line 2: encode the value: it does not fit schema 1 (AVRO)`)
	sh.piped(t, "8\n", "produce copy --profile p", 0, "", "")
	sh.piped(t, "9\n", "produce copy --profile p --schema none", cli.ExitFailed, "", `does not have subject "none"`)
	sh.piped(t, "9\n", "produce copy --schema 1", cli.ExitUsage, "", "need --registry")
	inHeader := sh.run(t, strings.Fields("consume orders --profile p -o 3:end -o jsonl --decode value")...).out
	sh.piped(t, inHeader+`{"key":"1","value":null}`, "produce copy --profile p -f jsonl --schema 1 --key-schema 1", 0, "", "")
	const one = "\x00\x00\x00\x00\x01"
	sh.piped(t, "", "consume copy -o :end -f %k%v%H,", 0, one+"\x0e0,80,"+one+"\x060,"+one+"\x020,", "")
}
