//go:build kafka

package mirror

// The tests in the files kafka_* copy from Apache Kafka, and use chronikctl as an operator does. `make test-mirrors` runs them.

import (
	"encoding/json"
	"errors"
	"fmt"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/storage/recordbatch"
	"github.com/chronik-io/chronik/internal/testkit/realkafka"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// outcome is how a run of chronikctl has ended.
type outcome struct {
	code           int
	stdout, stderr string
}

func (o outcome) text() string { return o.stdout + o.stderr }

// start starts chronikctl with the words of a command line. The result waits for its end.
func (s *side) start(line string) func() outcome {
	s.t.Helper()
	cmd := exec.CommandContext(s.t.Context(), testcluster.Tool(s.t, "chronikctl"), append(strings.Fields(line), "-b", strings.Join(s.seeds, ","))...)
	cmd.Env = []string{"HOME=" + s.t.TempDir()}
	var stdout, stderr strings.Builder
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	s.must(cmd.Start())
	return func() outcome {
		_ = cmd.Wait() // the exit code is in the result
		return outcome{cmd.ProcessState.ExitCode(), stdout.String(), stderr.String()}
	}
}

// exits runs chronikctl, which must end with an exit code and print all the phrases. It returns the output.
func (s *side) exits(code int, line string, phrases ...string) string {
	s.t.Helper()
	o := s.start(line)()
	s.t.Logf("$ chronikctl %s\n%s", line, o.text())
	if o.code != code {
		s.t.Fatalf("the exit code is %d, want %d", o.code, code)
	}
	s.check("its output", contains(o.text(), phrases...))
	return o.text()
}

// ctl runs chronikctl, which must succeed.
func (s *side) ctl(line string, phrases ...string) string {
	s.t.Helper()
	return s.exits(0, line, phrases...)
}

// shows waits until `mirror status` prints all the phrases, and ends with an exit code.
func (s *side) shows(code int, phrases ...string) {
	s.t.Helper()
	var o outcome
	s.eventually("mirror status", func() error {
		o = s.start("mirror status")()
		return errors.Join(differ(o.code, code), contains(o.text(), phrases...))
	})
	s.t.Logf("$ chronikctl mirror status\n%s", o.text())
}

func contains(text string, phrases ...string) error {
	for _, phrase := range phrases {
		if !strings.Contains(strings.Join(strings.Fields(text), " "), phrase) {
			return fmt.Errorf("%q is not in:\n%s", phrase, text)
		}
	}
	return nil
}

// mirrorFrom creates the mirror "old".
func (s *side) mirrorFrom(source *side, flags string, phrases ...string) string {
	s.t.Helper()
	return s.ctl("mirror create --name old --from "+strings.Join(source.seeds, ",")+" "+flags, phrases...)
}

// mirrors returns the document of `mirror status`.
func (s *side) mirrors() ([]health.Mirror, error) {
	o := s.start("mirror status --partitions -o json")()
	var doc struct{ Mirrors []health.Mirror }
	if err := json.Unmarshal([]byte(o.stdout), &doc); err != nil || doc.Mirrors == nil {
		return nil, fmt.Errorf("mirror status: %+v", o)
	}
	return doc.Mirrors, nil
}

// awaitMirror waits until the status of the only mirror passes a check, and returns it.
func (s *side) awaitMirror(what string, check func(*health.Mirror) error) (m *health.Mirror) {
	s.t.Helper()
	s.eventually(what, func() error {
		all, err := s.mirrors()
		if err != nil || len(all) != 1 {
			return errors.Join(err, differ(len(all), 1))
		}
		m = &all[0]
		if err := check(m); err != nil {
			time.Sleep(200 * time.Millisecond) // each try starts a process
			return fmt.Errorf("%w; the status is %+v", err, *m)
		}
		return nil
	})
	return m
}

// awaitState waits until a topic is in a state, and returns its status.
func (s *side) awaitState(topic, state string) (found health.MirrorTopic) {
	s.t.Helper()
	s.awaitMirror("the state of "+topic, func(m *health.Mirror) error {
		if i := slices.IndexFunc(m.Topics, func(t health.MirrorTopic) bool { return t.Topic == topic }); i >= 0 {
			found = m.Topics[i]
		}
		return differ(found.State, state)
	})
	return found
}

// awaitHalt waits until the first partition of a topic has halted for a reason.
func (s *side) awaitHalt(topic, code string) {
	s.t.Helper()
	halt := s.awaitState(topic, chronikapi.MirrorHalted).Partitions[0].Halt
	if halt == nil || halt.Code != code {
		s.t.Fatalf("%s has halted with %+v, want %s", topic, halt, code)
	}
	s.shows(10, halt.Text)
}

// createReady creates a topic, and waits until its leaders answer. Kafka's brokers learn of a topic after its creation has returned.
func (s *side) createReady(topic string, partitions int32, settings ...string) {
	s.t.Helper()
	s.createTopic(topic, partitions, settings...)
	s.awaitPartitions(topic, int(partitions))
}

func (s *side) awaitPartitions(topic string, n int) {
	s.t.Helper()
	s.eventually("the leaders of "+topic, func() error {
		ends, err := s.adm.ListEndOffsets(s.ctx(), topic)
		return errors.Join(err, ends.Error(), differ(len(ends[topic]), n))
	})
}

// alter changes settings of the form name=value, and waits until they apply.
func (s *side) alter(topic string, settings ...string) {
	s.t.Helper()
	var changes []kadm.AlterConfig
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		changes = append(changes, kadm.AlterConfig{Name: name, Value: &value})
	}
	results, err := s.adm.AlterTopicConfigs(s.ctx(), changes, topic)
	s.must(err)
	s.must(results[0].Err)
	s.awaitSettings(topic, settings...)
}

func (s *side) awaitSettings(topic string, settings ...string) {
	s.t.Helper()
	for _, setting := range settings {
		name, value, _ := strings.Cut(setting, "=")
		s.eventually(name+" of "+topic, func() error { return differ(s.setting(topic, name), value) })
	}
}

// deleteBefore moves the log start of a topic's first partition.
func (s *side) deleteBefore(topic string, offset int64) {
	s.t.Helper()
	results, err := s.adm.DeleteRecords(s.ctx(), kadm.Offsets{topic: {0: {Topic: topic, At: offset}}})
	s.must(errors.Join(err, results.Error()))
}

// transact writes values in a transaction, and ends it.
func (s *side) transact(end kgo.TransactionEndTry, topic string, partition int32, values ...string) {
	s.t.Helper()
	cl := s.begin(fmt.Sprint(topic, "-", partition, "-", values[0]), topic, partition, values...)
	s.finish(cl, end, topic)
	cl.Close()
}

// finish ends the only open transaction of a topic, and waits for its markers.
func (s *side) finish(cl *kgo.Client, end kgo.TransactionEndTry, topic string) {
	s.t.Helper()
	s.must(cl.EndTransaction(s.ctx(), end))
	s.eventually("the markers of "+topic, func() error {
		ends, err := s.ends(topic)
		if err == nil && slices.ContainsFunc(ends, func(e extent) bool { return e.stable != e.end }) {
			err = fmt.Errorf("the offsets are %+v", ends)
		}
		return err
	})
}

// writeBatch sends exactly one batch to a topic's first partition. Its records are a second apart, from a time on.
func (s *side) writeBatch(topic string, producer int64, sequence int32, from time.Time, values ...string) error {
	s.t.Helper()
	b := recordbatch.NewBuilder()
	if producer >= 0 {
		b.SetProducer(producer, 0, sequence)
	}
	for i, v := range values {
		b.Append(from.UnixMilli()+int64(i)*1000, []byte(v), []byte(v))
	}
	built, err := b.Build(recordbatch.Zstd)
	s.must(err)
	leader, id, err := s.locate(topic, 0)
	s.must(err)
	req := kmsg.NewPtrProduceRequest()
	req.Acks, req.TimeoutMillis = -1, int32(patience.Milliseconds())
	req.Topics = []kmsg.ProduceRequestTopic{{Topic: topic, TopicID: id, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: built}}}}
	resp, err := req.RequestWith(s.ctx(), leader)
	s.must(err)
	return kerr.ErrorForCode(resp.Topics[0].Partitions[0].ErrorCode)
}

// grant creates ACLs, and waits until a broker lists them.
func (s *side) grant(b *kadm.ACLBuilder) {
	s.t.Helper()
	before := len(s.acls())
	results, err := s.adm.CreateACLs(s.ctx(), b)
	s.must(err)
	for _, r := range results {
		s.must(r.Err)
	}
	s.eventually("new ACLs", func() error { return differ(len(s.acls()), before+len(results)) })
}

// revoke deletes what grant has created.
func (s *side) revoke(b *kadm.ACLBuilder) {
	s.t.Helper()
	before := len(s.acls())
	results, err := s.adm.DeleteACLs(s.ctx(), b)
	s.must(err)
	s.eventually("deleted ACLs", func() error { return differ(len(s.acls()), before-len(results)) })
}

// allow begins the description of literal ACLs.
func allow(principal string, operations ...kadm.ACLOperation) *kadm.ACLBuilder {
	return kadm.NewACLs().Allow(principal).AllowHosts("*").Operations(operations...).ResourcePatternType(kadm.ACLPatternLiteral)
}

// lockOut runs the command for Kafka that `mirror promote` has printed, with its words split by a shell.
func (s *side) lockOut(k *realkafka.Cluster, printed string, login ...string) {
	s.t.Helper()
	_, rest, found := strings.Cut(printed, "kafka-acls.sh ")
	if !found {
		s.t.Fatalf("no command for Kafka in:\n%s", printed)
	}
	line, _, _ := strings.Cut(rest, "\n")
	words, err := exec.Command("sh", "-c", `printf '%s\n' `+line).Output()
	s.must(err)
	k.Run(k.ACLTool(), append(strings.Split(strings.TrimSpace(string(words)), "\n"), login...)...)
}

// subtest runs a test that has its own clients of a shared Kafka.
func subtest(t *testing.T, k *realkafka.Cluster, name string, run func(t *testing.T, k *realkafka.Cluster, old *side)) {
	t.Run(name, func(t *testing.T) { run(t, k, connect(t, k.Addresses())) })
}
