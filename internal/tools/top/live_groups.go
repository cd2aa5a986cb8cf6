package top

import (
	"cmp"
	"context"
	"slices"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/pause"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// Groups and transactions are expensive to read: their lag in time makes brokers read records, and transactions that no coordinator knows
// can only be found in the partitions. They are therefore read less often, and for at most a tenth of the time.
const (
	groupInterval       = 5 * time.Second
	transactionInterval = 15 * time.Second
	lagRest             = 3 * time.Millisecond // pause for each lag in time
	longOpen            = time.Minute          // transactions that are shown
)

// groups samples the consumer groups repeatedly.
func (l *live) groups(ctx context.Context) {
	l.sample(ctx, groupInterval, partGroups, func(ctx context.Context) (*Gauges, error) {
		groups, err := l.client.Groups(ctx, l.app.Now())
		if groups == nil {
			return nil, err
		}
		g := &GroupGauges{Groups: groups}
		var topics []string
		for i := range groups {
			topics = append(topics, groups[i].Topics()...)
		}
		slices.Sort(topics)
		var unread error
		g.Retention, unread = l.client.Retentions(ctx, slices.Compact(topics)) // without it there is no forecast of losses
		failed, _ := metaclient.UnknownAges(groups)                            // the ages that this user may not read are dashes
		v, _ := l.client.Visibility(ctx)
		err = cmp.Or(err, metaclient.UnknownLag(groups), failed, unread)
		return &Gauges{Groups: g, Incomplete: incomplete(err, v.GroupsFiltered, "groups")}, nil
	})
}

// transactions looks for transactions that have been open for a long time.
func (l *live) transactions(ctx context.Context) {
	l.sample(ctx, transactionInterval, partTransactions, func(ctx context.Context) (*Gauges, error) {
		found, err := l.client.HangingTransactions(ctx, l.app.Now(), longOpen)
		v, _ := l.client.Visibility(ctx)
		return &Gauges{Transactions: append([]metaclient.Transaction{}, found...),
			Incomplete: incomplete(err, v.TransactionsFiltered || v.TopicsFiltered, "transactions")}, nil
	})
}

// incomplete says what may be missing in a list: because of an error, or because the cluster filters it.
func incomplete(err error, filtered bool, what string) string {
	var reasons []string
	if filtered {
		reasons = append(reasons, "only the "+what+" that this user may see")
	}
	if err != nil {
		reasons = append(reasons, err.Error())
	}
	return strings.Join(reasons, "; ")
}

// sample reads repeatedly, and sends what was read and the error. It pauses for at least nine times as long as a read took.
func (l *live) sample(ctx context.Context, interval time.Duration, part string, read func(context.Context) (*Gauges, error)) {
	for {
		begin := time.Now()
		var g *Gauges
		var err error
		ended := make(chan struct{})
		go func() {
			defer close(ended)
			within, cancel := l.app.WithTimeout(ctx)
			defer cancel()
			g, err = read(within)
		}()
		select {
		case <-ended:
		case <-ctx.Done(): // the client library may wait for a silent broker all the same
			return
		}
		took := time.Since(begin)
		if g != nil {
			g.TookMs = took.Milliseconds()
			l.send(ctx, Input{Gauges: g})
		}
		if err != nil {
			l.send(ctx, Input{Trouble: &Trouble{Part: part, Text: err.Error()}})
		}
		if pause.For(ctx, max(interval, 9*took, restForLag(g))) != nil {
			return
		}
	}
}

// restForLag returns the pause after a sample of groups, which may have read a batch for each partition in which a group lags.
func restForLag(g *Gauges) time.Duration {
	if g == nil || g.Groups == nil {
		return 0
	}
	var rest time.Duration
	for i := range g.Groups.Groups {
		for _, p := range g.Groups.Groups[i].Partitions {
			if p.Lag > 0 {
				rest += lagRest
			}
		}
	}
	return min(rest, metaclient.RateSpacing)
}
