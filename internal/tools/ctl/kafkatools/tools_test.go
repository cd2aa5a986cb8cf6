package kafkatools

import (
	"bytes"
	"fmt"
	"net"
	"os"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/uuid"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

const promptGroups = "[kafka]\n\"group.initial.rebalance.delay.ms\" = 0\n"

var piped = regexp.MustCompile(`^printf '(.*)' \| (.*)`)

// run runs a line of a shell, whose words contain no spaces. $B is the address.
func run(t *testing.T, address, line string) (out, errOut string, code int) {
	t.Helper()
	in := ""
	if m := piped.FindStringSubmatch(line); m != nil {
		in, line = strings.NewReplacer(`\n`, "\n", `\r`, "\r").Replace(m[1]), m[2]
	}
	words := strings.Fields(strings.NewReplacer("$B", address, "'", "").Replace(line))
	var o, e bytes.Buffer
	code, ok := Main(&cli.Env{In: strings.NewReader(in), Out: &o, Err: &e, Now: time.Now, Getenv: func(string) string { return "" }}, words[0], words[1:])
	if !ok {
		t.Fatalf("%s is no tool", words[0])
	}
	return strings.ReplaceAll(o.String(), address, "$B"), e.String(), code
}

func succeed(t *testing.T, address, line string) string {
	t.Helper()
	out, errOut, code := run(t, address, line)
	if code != 0 {
		t.Fatalf("%s: exit code %d: %s", line, code, errOut)
	}
	return out
}

var (
	// varying matches ids, times, and the group of Kafka's consumer without --group, which ours does not need.
	varying = regexp.MustCompile(`TopicId: \S+|CreateTime:\d+|console-consumer-\d+\n`)
	apiLine = regexp.MustCompile(`\t\w+\((\d+)\): .*\n`)
)

// stable leaves out what differs between runs, and all but some APIs whose versions will not change.
func stable(s string) string {
	return apiLine.ReplaceAllStringFunc(varying.ReplaceAllString(s, ""), func(line string) string {
		if key := apiLine.FindStringSubmatch(line)[1]; key == "17" || key == "29" || key == "45" || key == "47" {
			return line
		}
		return ""
	})
}

// differences turn the output of Kafka's tools into ours. docs/reference/kafka-tools.md lists them.
var differences = [][2]string{
	{`WARNING: Due to limitations in metric names.*\n`, ""},
	{`NO_HEADERS,,`, "NO_HEADERS,null,"}, // an empty key
	{`2:3\n`, "2:3\r\n"},                 // only the second line of the input ends in CR LF
	{`\nError: .*GroupIdNotFoundException.*\nexit 0`, "exit 1"},
}

// kafka.txt has the standard output and exit codes of Kafka 4.3.1's tools against a node. See record.sh beside it.
func TestOutputIsThatOfKafkasTools(t *testing.T) {
	t.Parallel()
	recorded, err := os.ReadFile("testdata/kafka.txt")
	if err != nil {
		t.Fatal(err)
	}
	address := testcluster.Start(t, testcluster.Options{Config: promptGroups}).Kafka
	for _, step := range strings.Split("\n"+strings.TrimSpace(string(recorded)), "\n$ ")[1:] {
		line, want, _ := strings.Cut(step, "\n")
		for _, d := range differences {
			want = regexp.MustCompile(d[0]).ReplaceAllString(want, d[1])
		}
		out, errOut, code := run(t, address, line)
		if got := fmt.Sprint(out, "exit ", code); stable(got) != stable(want) {
			t.Errorf("%s\ngot:\n%s\nwant:\n%s\nstandard error:\n%s", line, got, want, errOut)
		}
	}
}

func TestGroupsContinueAndTheirTextIsInert(t *testing.T) {
	t.Parallel()
	address := testcluster.Start(t, testcluster.Options{Config: promptGroups}).Kafka
	const group, consumer = "g\x1b[2J", "kafka-console-consumer --bootstrap-server $B --include t.* --group g\x1b[2J "
	succeed(t, address, `printf 'old\n' | kafka-console-producer.sh --broker-list $B --topic t`)
	const describe = "kafka-consumer-groups --bootstrap-server $B --describe --all-groups"
	for wait := 200; !strings.Contains(succeed(t, address, describe), "LAG"); wait *= 2 { // until it had the time to join
		if out := succeed(t, address, fmt.Sprint(consumer, "--timeout-ms ", wait)); out != "" || wait > 60_000 {
			t.Fatalf("a new group read %q, or committed nothing within %d ms", out, wait)
		}
	}
	succeed(t, address, `printf 'k%new\n' | kafka-console-producer --broker-list=$B --topic t --property parse.key=true --property key.separator=%`)
	if out := succeed(t, address, consumer+"--max-messages 1 --timeout-ms 60000 --property print.key=true"); out != "k\tnew\n" {
		t.Errorf("the next run read %q", out)
	}
	kc, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.ConsumerGroup(group), kgo.ConsumeTopics("t"), kgo.ClientID("c\x1b[2J"))
	if err != nil {
		t.Fatal(err)
	}
	defer kc.Close()
	var out string
	poll.Until(t, time.Minute, "the member", func() error {
		if out = succeed(t, address, describe); !strings.HasSuffix(out, " c·[2J\n") {
			return fmt.Errorf("no member in %q", out)
		}
		return nil
	})
	out += succeed(t, address, "kafka-consumer-groups --bootstrap-server $B --list")
	out += formatRecord(&kgo.Record{Value: []byte(group)}, nil, true)
	if strings.Contains(out, "\x1b") || strings.Count(out, "g·[2J") != 3 {
		t.Errorf("output: %q", out)
	}
}

func TestConsoleToolsReadTheirFile(t *testing.T) {
	t.Parallel()
	file := t.TempDir() + "/client.properties"
	if err := os.WriteFile(file, []byte("acks=1\ncompression.type=gzip\ngroup.id=filed\nauto.offset.reset=earliest\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	address := testcluster.Start(t, testcluster.Options{Config: promptGroups}).Kafka
	succeed(t, address, `printf 'a\n' | kafka-console-producer --broker-list $B --topic t --producer.config `+file)
	consumer := "kafka-console-consumer --bootstrap-server $B --topic t --max-messages 1 --timeout-ms 60000 --consumer.config " + file
	for _, flags := range []string{" --formatter kafka.tools.DefaultMessageFormatter", " --consumer-property group.id=given"} {
		if out := succeed(t, address, consumer+flags); out != "a\n" {
			t.Errorf("with%s: read %q", flags, out)
		}
	}
	if out := succeed(t, address, "kafka-consumer-groups --bootstrap-server $B --list"); out != "filed\ngiven\n" {
		t.Errorf("groups: %q", out)
	}
}

// firstWrite calls a function when a tool first writes.
type firstWrite struct{ then func() }

func (w *firstWrite) Write(p []byte) (int, error) {
	if w.then != nil {
		w.then()
		w.then = nil
	}
	return len(p), nil
}

func TestToolsWaitForBrokers(t *testing.T) {
	t.Parallel()
	cluster, err := kfake.NewCluster(kfake.NumBrokers(1))
	if err != nil {
		t.Fatal(err)
	}
	defer cluster.Close()
	address := cluster.ListenAddrs()[0]
	if _, errOut, code := run(t, address, "cub kafka-ready 2 1 -b $B"); code != 1 {
		t.Errorf("one of two brokers: exit code %d: %s", code, errOut)
	}
	waiting := &firstWrite{func() { _, _, err = cluster.AddNode(-1, 0) }}
	env := &cli.Env{Err: waiting, Now: time.Now, Getenv: func(string) string { return "" }}
	if code, _ := Main(env, "/usr/bin/cub", []string{"kafka-ready", "-b", address, "2", "60"}); code != 0 || err != nil || waiting.then != nil {
		t.Errorf("a broker that comes later: exit code %d, %v", code, err)
	}
}

func TestZooKeeperWithoutBrokersIsAnError(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer silent.Close()
	if _, errOut, code := run(t, silent.Addr().String(), "cub kafka-ready 1 1 -z $B"); code != 1 || !strings.Contains(errOut, "in ZooKeeper") {
		t.Errorf("exit code %d: %s", code, errOut)
	}
}

func TestWhatHasNoTranslationIsRefused(t *testing.T) {
	file := t.TempDir() + "/consumer.properties"
	if err := os.WriteFile(file, []byte("isolation.level=read_committed\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for line, want := range map[string]string{ // none of them gets as far as connecting
		"kafka-topics --list --replica-assignment=1":                     "--replica-assignment is not supported\nnext: chronikctl topic --help",
		"kafka-topics --list":                                            "--bootstrap-server is required",
		"kafka-topics --list --create":                                   "exactly one of",
		"kafka-topics --delete":                                          "--topic is required",
		"kafka-topics --delete --topic a --topic b":                      "only once",
		"kafka-topics --create --topic --partitions 1":                   "--topic needs a value",
		"kafka-topics --create --topic a --replication-factor 65537":     "not a valid number",
		"kafka-topics --alter --topic a --config x=1":                    "--config cannot be combined with --alter",
		"kafka-console-producer --topic a --property parse.headers=true": "parse.headers is not supported\nnext: chronikctl produce --help",
		"kafka-console-consumer --topic a --offset 1":                    "--offset needs --partition",
		"kafka-console-consumer --topic a --consumer.config " + file:     "isolation.level is not read from a file",
		"kafka-console-consumer --topic a --formatter a.B":               "only DefaultMessageFormatter\nnext: chronikctl consume --help",
		"kafka-consumer-groups --reset-offsets":                          "chronikctl group --help",
		"kafka-configs.sh --describe":                                    "chronikctl config --help",
		"kafka-storage format --add-scram=SCRAM-SHA-256=[password=s3]":   "chronikctl user create --help",
		"cub zk-ready zookeeper:2181 10":                                 "only kafka-ready",
	} {
		if out, errOut, code := run(t, "$B", line); code != 1 || out != "" || !strings.Contains(errOut, want) || strings.Contains(errOut, "password") {
			t.Errorf("%s: exit code %d, output %q, error %q; want %q", line, code, out, errOut, want)
		}
	}
	if _, ok := Main(nil, "/usr/bin/chronikctl", nil); ok {
		t.Error("chronikctl is taken for one of Kafka's tools")
	}
}

func TestStorage(t *testing.T) {
	id := strings.TrimSpace(succeed(t, "$B", "kafka-storage random-uuid"))
	if _, err := uuid.Parse(id); err != nil {
		t.Error(err)
	}
	succeed(t, "$B", "/opt/kafka/bin/kafka-storage.sh format --ignore-formatted -t "+id+" -c /etc/kafka/kafka.properties")
}
