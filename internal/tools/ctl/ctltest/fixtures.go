package ctltest

import (
	"bytes"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kfake"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/uuid"
)

// NewCluster starts a fake cluster, which ends with the test.
func NewCluster(t *testing.T, opts ...kfake.Opt) *kfake.Cluster {
	t.Helper()
	cl, err := kfake.NewCluster(append([]kfake.Opt{kfake.NumBrokers(1), kfake.ClusterID("c-test")}, opts...)...)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(cl.Close)
	return cl
}

// NewApp returns an app whose output is in the buffers.
func NewApp(out, errOut *bytes.Buffer) *cli.App {
	return &cli.App{Env: &cli.Env{In: strings.NewReader(""), Out: out, Err: errOut, Getenv: func(string) string { return "" },
		Now: func() time.Time { return time.Date(2026, 1, 2, 15, 4, 5, 0, time.UTC) }}, Flags: cli.Flags{Color: "never"}}
}

// SampleTrash has two deleted topics of one name, whose name is in use, and another one.
func SampleTrash(now time.Time) *chronikapi.DescribeTrashResponse {
	day := (24 * time.Hour).Milliseconds()
	at := func(ago time.Duration) int64 { return now.Add(-ago).UnixMilli() }
	topic := func(id byte, name, by string, ago time.Duration, partitions int32, bytes int64) chronikapi.TrashedTopic {
		return chronikapi.TrashedTopic{TopicID: uuid.UUID{id, 1, 2, 3, 4, 5}, Name: name, DeletedBy: by, DeletedMs: at(ago), GoneMs: at(ago) + day, Partitions: partitions, Bytes: bytes}
	}
	r := &chronikapi.DescribeTrashResponse{NowMs: now.UnixMilli(), DelayMs: day, Topics: []chronikapi.TrashedTopic{
		topic(1, "orders", "anna from 10.0.8.2", 20*time.Hour, 12, 41<<30), topic(2, "clicks", "", 3*time.Hour, 1, -1), topic(3, "orders", "deploy from 10.0.9.7", time.Minute, 3, 812)}}
	for _, i := range []int{0, 2} {
		r.Topics[i].SuccessorID, r.Topics[i].SuccessorMs, r.Topics[i].SuccessorPartitions = uuid.UUID{4, 4, 4, 4, 4, 4}, at(50*time.Second), 1
	}
	return r
}
