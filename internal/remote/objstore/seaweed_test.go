//go:build seaweed

package objstore_test

import (
	"context"
	"testing"
	"time"

	"github.com/chronik-io/chronik/internal/remote/objstore"
	"github.com/chronik-io/chronik/internal/remote/objstore/s3"
	"github.com/chronik-io/chronik/internal/testkit/reals3"
	"github.com/chronik-io/chronik/internal/testkit/teststore"
)

func TestSeaweedConformance(t *testing.T) {
	server := reals3.Start(t)
	client, ctx := server.Client(), t.Context()
	conform(t, prefixes(client))
	s := client.Open(teststore.Bucket, "last")
	t.Run("causes", func(t *testing.T) {
		none := client.Open("no-such-bucket", "")
		wantErr(t, readErr(ctx, none, "a", 1), objstore.ErrNoBucket)
		_, _, err := none.List(ctx, "", "")
		wantErr(t, err, objstore.ErrNoBucket)
		for _, keys := range [][2]string{{teststore.AccessKey, "wrong"}, {"wrong", teststore.SecretKey}} {
			c, err := s3.NewClient(s3.Options{Endpoint: server.Endpoint, Region: "us-east-1", KeysFile: teststore.KeysFile(t, keys[0], keys[1])})
			must(t, err)
			wantErr(t, c.Open(teststore.Bucket, "").Put(ctx, "a", []byte("a")), objstore.ErrDenied)
		}
	})
	t.Run("outages", func(t *testing.T) {
		data := make([]byte, 1<<20)
		must(t, s.Put(ctx, "a", data))
		server.Pause()
		short, cancel := context.WithTimeout(ctx, 200*time.Millisecond)
		defer cancel()
		wantErr(t, readErr(short, s, "a", 1<<20), context.DeadlineExceeded)
		server.Resume()
		holds(t, s, "a", data)
	})
	t.Run("restart", func(t *testing.T) {
		data := make([]byte, 1<<20)
		must(t, s.Put(ctx, "b", data))
		server.Stop()
		server.Restart()
		holds(t, s, "b", data)
	})
}
