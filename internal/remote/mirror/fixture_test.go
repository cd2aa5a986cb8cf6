package mirror

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl/plain"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/cluster/peer"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/metalog"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
	"github.com/chronik-io/chronik/internal/uuid"
)

// memoryLog is a metadata log that commits at once.
type memoryLog struct{ im *metadata.Image }

func (l *memoryLog) Image() *metadata.Image { return l.im }

func (l *memoryLog) Propose(_ context.Context, p metalog.Proposal) (int64, error) {
	events, err := p(l.im)
	if err != nil {
		return 0, err
	}
	b := metadata.NewBatch(l.im)
	for i, ev := range events {
		if err := b.Apply(l.im.Offset()+1+int64(i), ev); err != nil {
			return 0, err
		}
	}
	l.im, _ = b.Done()
	return l.im.Offset(), nil
}

// newController founds the cluster "here" in an empty log, and registers its nodes.
func newController(t *testing.T, log controller.Log, nodes int32, version int32) *controller.Controller {
	founded := &metadata.ClusterFounded{ClusterID: "here", MetadataVersion: version}
	for i := range nodes {
		founded.Founders = append(founded.Founders, metadata.Voter{NodeID: i + 1, DiskID: uuid.UUID{byte(i + 1)}})
	}
	must(log.Propose(t.Context(), func(*metadata.Image) ([]metadata.Event, error) { return []metadata.Event{founded}, nil }))
	c := controller.New(controller.Options{Log: log, NodeID: 1})
	for _, v := range founded.Founders {
		must(c.RegisterBroker(t.Context(), controller.Registration{BrokerID: v.NodeID, Incarnation: uuid.New(), DiskID: v.DiskID}))
	}
	return c
}

// checkRig is three nodes, of which the first is the controller.
type checkRig struct {
	t        *testing.T
	ctrl     *controller.Controller
	checkers [3]*Director
	handlers []peer.CallHandler // of the checkers
	dirs     [3]string
	disk     controller.Usage
}

func (r *checkRig) Handle(_ peer.Method, fn peer.CallHandler) { r.handlers = append(r.handlers, fn) }

func (r *checkRig) Call(ctx context.Context, node int32, _ peer.Method, payload []byte) ([]byte, error) {
	if r.checkers[node-1] == nil {
		return nil, errors.New("unreachable")
	}
	return r.handlers[node-1](ctx, nil, payload)
}

func newCheckRig(t *testing.T) *checkRig {
	r := &checkRig{t: t, ctrl: newController(t, &memoryLog{metadata.Empty()}, 3, metadata.MirrorVersion), disk: controller.Usage{Capacity: 1 << 30, Used: 1 << 29}}
	for i := range int32(3) {
		r.dirs[i] = t.TempDir()
		r.checkers[i] = New(Options{NodeID: i + 1, Controller: r.ctrl.Mirrors, Mesh: r, Sources: source.NewPool(source.Options{Dir: r.dirs[i]}),
			Usage:         func(context.Context, int32) (controller.Usage, error) { return r.disk, nil },
			MaxBatchBytes: 100_000, EnforcesACLs: func() bool { return false }, OpenWithoutACL: func() bool { return false }})
		r.checkers[i].Serve()
	}
	return r
}

func (r *checkRig) login(node int, address, user string) {
	text := "bootstrap.servers=" + address + "\nsecurity.protocol=SASL_PLAINTEXT\nsasl.mechanism=PLAIN\nsasl.username=" + user + "\nsasl.password=secret"
	if err := os.WriteFile(filepath.Join(r.dirs[node-1], "m.properties"), []byte(text), 0o600); err != nil {
		r.t.Fatal(err)
	}
}

func (r *checkRig) check(m metadata.Mirror) checkReport {
	m.Name = "m"
	before := r.ctrl.Image()
	report := must(r.checkers[0].checkSource(r.t.Context(), m))
	if r.ctrl.Image().Offset() != before.Offset() {
		r.t.Error("the check has changed the metadata")
	}
	return report
}

// startSource returns a source, and a client that is its superuser if it has users.
func startSource(t *testing.T, users []kfake.Opt, opts ...kfake.Opt) (*kfake.Cluster, *kgo.Client, *kadm.Client) {
	client := []kgo.Opt{kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerLinger(0), kgo.ProducerBatchCompression(kgo.NoCompression())}
	if users != nil {
		opts = append(slices.Concat(opts, users), kfake.EnableSASL(), kfake.EnableACLs(), kfake.Superuser("PLAIN", "admin", "secret"))
		client = append(client, kgo.SASL(plain.Auth{User: "admin", Pass: "secret"}.AsMechanism()))
	}
	fake := must(kfake.NewCluster(opts...))
	t.Cleanup(fake.Close)
	cl := must(kgo.NewClient(append(client, kgo.SeedBrokers(fake.ListenAddrs()...))...))
	t.Cleanup(cl.Close)
	return fake, cl, kadm.NewClient(cl)
}

// wantSentences checks that there is one sentence for each text, and no other.
func wantSentences(t *testing.T, sentences []string, texts ...string) {
	t.Helper()
	ok := len(sentences) == len(texts)
	for _, text := range texts {
		ok = ok && slices.ContainsFunc(sentences, func(s string) bool { return strings.Contains(s, text) })
	}
	if !ok {
		t.Errorf("got\n\t%s\nwant\n\t%s", strings.Join(sentences, "\n\t"), strings.Join(texts, "\n\t"))
	}
}
