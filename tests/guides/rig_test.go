package guides

import (
	"context"
	"fmt"
	"net/http"
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/testkit/guide"
	"github.com/chronik-io/chronik/internal/testkit/poll"
	"github.com/chronik-io/chronik/internal/testkit/testcluster"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
)

func TestMain(m *testing.M) { testcluster.Main(m) }

const (
	// patience bounds every wait. No test needs it when it passes.
	patience = time.Minute
	quick    = `[kafka]
"log.retention.check.interval.ms" = "200"
"offsets.topic.num.partitions" = "3"
`
)

// varying matches the ids of clusters, and numbers with their units, which includes times.
var varying = regexp.MustCompile(`cluster [\w-]{22}|\b[0-9][0-9.,]*( (B|KiB|MiB)\b|(m?s|m[0-9]+s|m)\b)?`)

// serveBucket serves the chapter's bucket for its key and region only, and returns its [store] section with the endpoint added.
func serveBucket(t *testing.T, chapter *guide.Chapter, objects objstore.Store) string {
	server := teststore.Serve(t, objects)
	scope := regexp.MustCompile(`Credential=AKIAEXAMPLE(/\d+/eu-central-1/)`)
	server.Intercept(func(w http.ResponseWriter, r *http.Request, next http.HandlerFunc) {
		r.URL.Path = strings.Replace(r.URL.Path, "/acme", "/"+teststore.Bucket, 1)
		r.Header.Set("X-Amz-Copy-Source", strings.Replace(r.Header.Get("X-Amz-Copy-Source"), "acme", teststore.Bucket, 1))
		r.Header.Set("Authorization", scope.ReplaceAllString(r.Header.Get("Authorization"), "Credential="+teststore.AccessKey+"$1"))
		next(w, r)
	})
	keys := filepath.Join(t.TempDir(), "store.keys")
	if err := os.WriteFile(keys, []byte(chapter.Files["ini"]), 0o600); err != nil {
		t.Fatal(err)
	}
	return strings.Replace(chapter.Files["toml"], `"store.keys"`, strconv.Quote(keys), 1) + fmt.Sprintf("endpoint = %q\n", server.Endpoint)
}

// reader follows a chapter on a cluster of three nodes. Its methods end the test if they fail.
type reader struct {
	*testing.T
	*testcluster.Cluster
	chapter *guide.Chapter
	client  *kgo.Client
	admin   *kadm.Client
}

func startCluster(t *testing.T, chapter *guide.Chapter, section string) *reader {
	r := &reader{T: t, chapter: chapter, Cluster: testcluster.StartCluster(t, 3, testcluster.Options{Config: quick + section})}
	var err error
	r.client, err = kgo.NewClient(kgo.SeedBrokers(r.Addresses()...), kgo.MetadataMinAge(50*time.Millisecond), kgo.ProducerBatchCompression(kgo.NoCompression()))
	r.must(err)
	t.Cleanup(r.client.Close)
	r.admin = kadm.NewClient(r.client)
	r.eventually(func() error { return r.try(guide.Command{Line: "chronikctl backup list"}) }) // the cluster has its store
	return r
}

func (r *reader) ctx() context.Context {
	ctx, cancel := context.WithTimeout(r.Context(), patience)
	r.Cleanup(cancel)
	return ctx
}

func (r *reader) must(err error) {
	if r.Helper(); err != nil {
		r.Fatal(err)
	}
}

func (r *reader) eventually(check func() error) {
	r.Helper()
	poll.Until(r, patience, "the cluster", check)
}

// try types a command, agrees if it asks, and compares the terminal with the chapter.
func (r *reader) try(c guide.Command) error {
	return r.tryWith(c, guide.Answer{After: "[y/N] ", Text: "y"})
}

func (r *reader) tryWith(c guide.Command, answer guide.Answer) error {
	shown, code := guide.Type(r.ctx(), r, r.Addresses(), c.Line, answer)
	shown = strings.ReplaceAll(shown, " -b "+strings.Join(r.Addresses(), ","), "") // the chapter's cluster has the default address
	err := c.Check(shown, code, varying)
	if err == nil {
		r.Logf("$ %s\n%s", c.Line, shown)
	}
	return err
}

// do types the next command once.
func (r *reader) do(words string) {
	r.Helper()
	r.must(r.try(r.chapter.Take(words)))
}

// await repeats the next command until it shows what the chapter has.
func (r *reader) await(words string) {
	r.Helper()
	c := r.chapter.Take(words)
	r.eventually(func() error { return r.try(c) })
}

// write produces n records of some age, whose values are numbered.
func (r *reader) write(topic, value string, n int, age time.Duration) {
	r.Helper()
	records := make([]*kgo.Record, n)
	for i := range records {
		records[i] = &kgo.Record{Topic: topic, Value: fmt.Appendf(nil, "%s %d", value, i+1), Timestamp: time.Now().Add(-age)}
	}
	r.must(r.client.ProduceSync(r.ctx(), records...).FirstErr())
}

// awaitOffset waits until a listing has an offset for the first partition of a topic.
func (r *reader) awaitOffset(list func(context.Context, ...string) (kadm.ListedOffsets, error), topic string, want int64) {
	r.Helper()
	r.eventually(func() error {
		listed, err := list(r.ctx(), topic)
		if got, _ := listed.Lookup(topic, 0); err != nil || got.Offset != want {
			return fmt.Errorf("%s has %+v (%v), want offset %d", topic, got, err, want)
		}
		return nil
	})
}
