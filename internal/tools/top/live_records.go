package top

import (
	"cmp"
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

const (
	recordInterval       = 500 * time.Millisecond
	recordBytesPerSecond = 1 << 20
	deniedRest           = 10 * time.Second // nodes log each denial
)

// watch names the topic whose records are on the screen, or none. Its number tells the answers to an earlier visit apart.
type watch struct {
	topic  string
	number int
}

// watches has one slot, which holds the latest watch that the reader has not seen.
type watches chan watch

// put never waits. Only the model calls it.
func (w watches) put(next watch) {
	select {
	case <-w:
	default:
	}
	w <- next
}

// readRecords reads the records of the watched topic, and nothing while there is none. It returns when ctx is done.
func readRecords(ctx context.Context, client *metaclient.Client, d *decoding, wanted watches, emit func(recordsMsg)) {
	var w watch
	for ctx.Err() == nil {
		reading, stop := context.WithCancel(ctx)
		ended := make(chan struct{})
		go func(w watch) {
			defer close(ended)
			if w.topic != "" {
				followRecords(reading, client, d, w, emit)
			}
		}(w)
		select {
		case w = <-wanted:
		case <-ctx.Done():
		}
		stop()
		<-ended
	}
}

func followRecords(ctx context.Context, client *metaclient.Client, d *decoding, w watch, emit func(recordsMsg)) {
	msg := recordsMsg{watch: w.number}
	if d.decoder != nil {
		d.trouble, d.failedAt = "", time.Time{}
	}
	newest, err := client.Newest(w.topic)
	if err != nil {
		msg.trouble = err.Error()
		emit(msg)
		return
	}
	for round := 1; ; round++ {
		var fresh []record
		begin := time.Now()
		within, cancel := context.WithTimeout(ctx, 3*partTimeout)
		decode, done := d.round(ctx)
		s, err := newest.Read(within, func(read []*kgo.Record, live int64) { fresh = withRecords(fresh, read, round, live, decode) })
		done()
		cancel()
		if ctx.Err() != nil {
			return
		}
		if s.Replaced || metaclient.Missing(err) && s.Bytes == 0 {
			msg.records, msg.skipped = nil, 0
		}
		msg.records, msg.skipped, msg.waiting, msg.trouble = merged(msg.records, fresh), msg.skipped+s.Skipped, s.Waiting, cmp.Or(recordTrouble(err), d.trouble)
		emit(msg)
		if pause.For(ctx, restForRecords(s.Bytes, time.Since(begin), err)) != nil {
			return
		}
	}
}

// restForRecords returns the pause after a read, which keeps the average traffic within recordBytesPerSecond.
func restForRecords(bytes int, took time.Duration, err error) time.Duration {
	if metaclient.Code(err) == cli.ExitDenied {
		return deniedRest
	}
	return max(restFor(recordInterval, took), time.Duration(bytes)*time.Second/recordBytesPerSecond)
}

func recordTrouble(err error) string {
	switch {
	case err == nil:
		return ""
	case errors.Is(err, kerr.TopicAuthorizationFailed):
		return "this user may not read the topic: it needs an ACL that allows read"
	case errors.Is(err, kerr.UnknownTopicOrPartition):
		return "this topic does not exist"
	}
	return metaclient.Explain("read records", err).Error()
}
