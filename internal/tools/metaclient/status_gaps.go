package metaclient

import (
	"context"
	"fmt"
	"maps"
	"math"
	"slices"
	"sync"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/meta/outline"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
)

// failedReads collects the reads for a status that have failed. It is safe for concurrent use.
type failedReads struct {
	mu     sync.Mutex        // guards causes
	causes map[string]string // see health.Facts.Unread
}

// add records the result of a read. It ignores the error of a cluster that does not have the feature.
func (r *failedReads) add(what string, err error) {
	if !ReadFailed(err) {
		return
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.causes == nil {
		r.causes = map[string]string{}
	}
	r.causes[what] = Cause(err)
}

// askWitnesses reads what the nodes know of each other. If a node has not answered, it asks the others again, because that one may have
// stopped since their first answers. Without any others it asks the bootstrap addresses, which need not be the advertised ones. It reports
// whether the client was denied access.
func (c *Client) askWitnesses(ctx context.Context, f *health.Facts) (denied bool) {
	var brokers []*kgo.Broker
	var answers []*chronikapi.NodeInfoResponse
	silent, reached := false, false
	for _, n := range f.Nodes {
		silent, reached = silent || n.State == health.Unreachable, reached || n.State == health.Up
		if n.Info != nil {
			answers = append(answers, n.Info)
		}
		if isChronik(n) {
			brokers = append(brokers, c.broker(n.ID))
		}
	}
	if !silent && len(answers) > 0 {
		f.Witnesses = answers
		return false
	}
	if !reached {
		brokers = c.kafka.SeedBrokers()
	}
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	infos, errs := make([]*chronikapi.NodeInfoResponse, len(brokers)), make([]error, len(brokers))
	var wg sync.WaitGroup
	for i, b := range brokers {
		wg.Go(func() {
			infos[i], errs[i] = nodeInfo(ctx, b, &chronikapi.NodeInfoRequest{HashAt: chronikapi.None, Outline: len(answers) == 0})
		})
	}
	wg.Wait()
	for i, info := range infos {
		if errs[i] != nil || info.ClusterID != f.ClusterID {
			continue
		}
		f.Witnesses = append(f.Witnesses, info)
		if n := f.Nodes[info.NodeID]; n != nil && n.Info == nil {
			n.SetInfo(info)
		}
	}
	return slices.ContainsFunc(errs, isDenied)
}

func isChronik(n *health.Node) bool { return n.Info != nil || n.LatestVersion > 0 }

// fillGaps adds the topics and brokers that Metadata has left out, or notes that the facts may lack some.
func (c *Client) fillGaps(ctx context.Context, f *health.Facts) {
	listed := map[string]bool{}
	for i := range f.Partitions {
		listed[f.Partitions[i].Topic] = true
	}
	var older []*health.Node // send no outline
	chronik, outlined, damaged := false, false, false
	for _, n := range f.Nodes {
		chronik = chronik || isChronik(n)
		if n.Info != nil && n.Info.Outline.Present {
			outlined = true
		} else if n.Info != nil {
			older, damaged = append(older, n), damaged || len(n.Info.Damaged) > 0
		}
	}
	switch {
	case !chronik:
		f.Gap = c.deniedTopics(ctx, unlistedTopics(f, listed))
	case damaged || !outlined && mayLack(f, listed):
		if err := c.deriveOutlines(ctx, f, listed, older); err != nil {
			f.Gap = &health.Gap{Text: "there may be topics that this user may not describe, and their state could not be read: " + Cause(err),
				Denied: cli.ExitCode(err) == cli.ExitDenied}
		}
	}
	f.AddOutlines()
}

// unlistedTopics returns the topics that are on the disks of nodes, and not in the list. DescribeLogDirs is not filtered by ACLs.
func unlistedTopics(f *health.Facts, listed map[string]bool) []string {
	names := map[string]bool{}
	for _, n := range f.Nodes {
		for name := range n.Sizes {
			if !listed[name] {
				names[name] = true
			}
		}
	}
	return slices.Collect(maps.Keys(names))
}

// mayLack reports whether there is a topic that is not listed or whose settings are unknown, or a node that could have one unnoticed.
func mayLack(f *health.Facts, listed map[string]bool) bool {
	for _, n := range f.Nodes {
		if n.Sizes == nil {
			return true
		}
	}
	for id := range f.VoterEnds {
		if f.Nodes[id] == nil {
			return true
		}
	}
	return len(f.MinISR) < len(listed) || len(unlistedTopics(f, listed)) > 0
}

// deriveOutlines gives the nodes of earlier releases their outlines. These show the whole image to everyone who may describe the cluster.
func (c *Client) deriveOutlines(ctx context.Context, f *health.Facts, listed map[string]bool, older []*health.Node) error {
	if len(older) == 0 {
		return kerr.RequestTimedOut
	}
	ctx, cancel := context.WithTimeout(ctx, 2*NodeProbeTimeout)
	defer cancel()
	from := c.kafka.SeedBrokers()[0]
	if i := slices.IndexFunc(older, func(n *health.Node) bool { return n.State == health.Up }); i >= 0 {
		from = c.broker(older[i].ID)
	}
	base, err := getImage(ctx, from, math.MaxInt64)
	if err != nil {
		return err
	}
	view := outline.View{
		Topic:    func(name string) bool { return listed[name] },
		Settings: func(name string) bool { _, known := f.MinISR[name]; return known },
		Broker:   func(b *metadata.Broker) bool { n := f.Nodes[b.ID]; return n != nil && n.Address != "" },
	}
	for _, n := range older {
		n.Info.Outline = outline.Of(base.Image, view, n.Info.Damaged)
	}
	return nil
}

// deniedTopics returns the gap that unlisted topics leave in the facts of another Kafka-compatible cluster, nil if they were only created
// or deleted meanwhile.
func (c *Client) deniedTopics(ctx context.Context, names []string) *health.Gap {
	if len(names) == 0 {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, NodeProbeTimeout)
	defer cancel()
	answer, err := c.askAny(ctx, func() kmsg.Request {
		req := kmsg.NewPtrMetadataRequest()
		for _, name := range names {
			req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &name})
		}
		return req
	})
	if err != nil {
		return &health.Gap{Text: fmt.Sprintf("the state of %s could not be read: %s", health.Plural(len(names), "topic"), Cause(err))}
	}
	denied := 0
	for _, t := range answer.(*kmsg.MetadataResponse).Topics {
		if t.ErrorCode == kerr.TopicAuthorizationFailed.Code {
			denied++
		}
	}
	if denied == 0 {
		return nil
	}
	return &health.Gap{Denied: true, Text: fmt.Sprintf("this user may not describe at least %s, whose state is unknown", health.Plural(denied, "topic"))}
}
