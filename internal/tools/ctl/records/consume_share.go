package records

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

const shareHelp = `In a share group (--group-protocol share), members take records from a queue. A record is accepted after it was written out, and -n
acquires no more than it prints. The group's settings say where it begins and whether it reads transactions; a new one begins at the end.
%D prints how often a record was delivered.`

// checkGroupFlags parses --group-protocol, and refuses the flags that it contradicts.
func (o *consumeOptions) checkGroupFlags(changed func(flag string) bool, topics []string) (err error) {
	if o.protocol, err = metaclient.ParseGroupType("--group-protocol", string(o.protocol)); err != nil {
		return err
	}
	switch {
	case o.group == "" && changed("group-protocol"):
		return cli.Usagef("--group-protocol needs --group")
	case o.group != "" && o.filter.active():
		return cli.Usagef("--group cannot be combined with --key, --header or --contains: the group would lose the records that do not match").
			WithNext("search without --group, which consumes nothing")
	case o.protocol.CheckName(o.group) != nil:
		return o.protocol.CheckName(o.group)
	case o.protocol != metaclient.ShareGroup:
		return nil
	case o.beginning || o.offsetGiven:
		return cli.Usagef("a share group cannot be combined with --from-beginning or an offset: all its members read from the same position").
			WithNext("%s", seekShareGroup(o.group, topics))
	case o.committed:
		return cli.Usagef("a share group cannot be combined with --read-committed: that is a setting of the group").
			WithNext("%s", cli.Ctl("config set", metaclient.Resource{Group: o.group}.String(), "share.isolation.level=read_committed"))
	}
	return nil
}

func seekShareGroup(group string, topics []string) cli.Command {
	return cli.Ctl("group seek", group, topics).With("--type", "share").With("--to", "start")
}

// checkGroup returns an error if the cluster or the existing group cannot use the protocol, which the client library would retry forever or
// replace with the classic one.
func (r *consuming) checkGroup(ctx context.Context) error {
	if err := r.cluster.RequireGroupType(ctx, r.o.protocol); err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(ctx, metaclient.NodeProbeTimeout)
	defer cancel()
	g, err := r.cluster.GroupWithOffsets(ctx, r.o.group)
	if g != nil && g.Type.Excludes(r.o.protocol) {
		return cli.Failf("group %s is a %s group, which members of the %s protocol cannot join", g.Name, g.Type, r.o.protocol).
			WithNext("use --group-protocol %s, or another name for the group", g.Type)
	}
	if err != nil {
		r.app.Verbosef("%v", err) // joining the group reports an error that lasts
	} else if r.o.protocol == metaclient.ShareGroup {
		r.explainShareStart(ctx, g)
	}
	return nil
}

// explainShareStart says that the group skips the existing records of topics that are new to it. It says nothing unless that is certain,
// because its advice makes a group that has begun deliver accepted records again.
func (r *consuming) explainShareStart(ctx context.Context, g *metaclient.Group) {
	fresh := slices.DeleteFunc(slices.Clone(r.topics), func(t string) bool {
		return slices.ContainsFunc(g.Partitions, func(p metaclient.GroupPartition) bool { return p.Topic == t && (p.Committed >= 0 || p.Error != "") })
	})
	if len(fresh) == 0 || g.HasMembers() || r.cluster.ShareResets(ctx, g.Name)[g.Name] != metaclient.ShareResetDefault {
		return
	}
	spans, err := r.cluster.Resolve(ctx, metaclient.Range{To: metaclient.AtEnd, Bounded: true}, fresh...)
	fresh = slices.DeleteFunc(fresh, func(t string) bool {
		return !slices.ContainsFunc(slices.Collect(maps.Values(spans[t])), func(s metaclient.Span) bool { return s.Start < s.End })
	})
	if err == nil && len(fresh) > 0 {
		r.app.Hintf("share group %s begins at the end of %s; to read all records, also those accepted by then, stop its members and run: %s", g.Name,
			strings.Join(fresh, ", "), seekShareGroup(g.Name, fresh))
	}
}

// asShareMember prints the records that it acquires, until the limit is reached or the user interrupts it.
func (r *consuming) asShareMember(ctx context.Context) error {
	reader, err := r.cluster.NewShareReader(r.o.group, r.topics, kgo.WithHooks(r.waiting.Contact))
	if err != nil {
		return err
	}
	defer reader.Close()
	reported := recentErrors{}
	for !r.full() {
		if err := ctx.Err(); err != nil {
			return err
		}
		records, errs := reader.Fetch(ctx, max(0, r.o.limit-r.printed))
		failure := r.printAcquired(ctx, records)
		if err := cmp.Or(failure, r.acknowledged(ctx, reader.Acknowledge(ctx))); err != nil {
			return err
		}
		if err := r.shareErrors(ctx, reported.news(errs, time.Now())); err != nil && !r.full() {
			return err
		}
		if len(records) == 0 || r.waiting.Silent {
			r.waiting.Look()
		}
		if !r.app.OutTTY {
			r.progress.Set("%s", cli.Plural(r.printed, "record"))
		}
	}
	return nil
}

// printAcquired writes records out, and only then sets their outcome. The others are released. Those that --keep-going leaves out are rejected.
func (r *consuming) printAcquired(ctx context.Context, records []*metaclient.ShareRecord) (undecoded error) {
	var outcomes []kgo.AckStatus
	for _, rec := range records {
		if r.full() {
			break
		}
		var decoded decodedRecord
		if decoded, _, undecoded = r.match(ctx, rec.Record); undecoded != nil { // a group has no filter
			break
		}
		r.printer.SetDeliveries(rec.Deliveries)
		r.printer.Print(rec.Record, decoded)
		r.printed++
		if r.printer.Omits(decoded) {
			outcomes = append(outcomes, kgo.AckReject)
		} else {
			outcomes = append(outcomes, kgo.AckAccept)
		}
	}
	if err := r.printer.Flush(); err != nil {
		return fmt.Errorf("write output: %w", err)
	}
	for i, outcome := range outcomes {
		records[i].Outcome = outcome
	}
	return undecoded
}

// acknowledged handles the result of an acknowledgement. After a lock has expired or a leader has changed, the records are delivered again,
// so the run only fails if this was its last acknowledgement.
func (r *consuming) acknowledged(ctx context.Context, err error) error {
	switch {
	case err == nil:
		return nil
	case r.full() || ctx.Err() != nil || metaclient.Code(err) == cli.ExitDenied:
		return metaclient.Explain("acknowledge the last records, which share group "+r.o.group+" may deliver again", err)
	}
	r.app.Hintf("records were not acknowledged: %s; share group %s may deliver them again", metaclient.Cause(err), r.o.group)
	return nil
}

// recentErrors has the time at which each cause was last seen.
type recentErrors map[string]time.Time

// news returns the errors whose cause has not occurred for a minute. Heartbeats and fetches may fail in turn many times a second.
func (recent recentErrors) news(errs []kgo.FetchError, now time.Time) []kgo.FetchError {
	maps.DeleteFunc(recent, func(_ string, at time.Time) bool { return now.Sub(at) > time.Minute })
	return slices.DeleteFunc(errs, func(fe kgo.FetchError) bool {
		cause := metaclient.Cause(fe.Err)
		_, seen := recent[cause]
		recent[cause] = now
		return seen
	})
}

// shareErrors returns an error that ends the run, and reports temporary errors. A deleted topic is waited for.
func (r *consuming) shareErrors(ctx context.Context, errs []kgo.FetchError) error {
	for _, fe := range errs {
		switch {
		case errors.Is(fe.Err, metaclient.ErrUnreadableBatch):
			return &cli.Error{Code: cli.ExitFailed, What: fmt.Sprintf("read %s-%d", fe.Topic, fe.Partition), Err: fe.Err}
		case errors.Is(fe.Err, kerr.GroupIDNotFound), errors.Is(fe.Err, kerr.GroupMaxSizeReached), errors.Is(fe.Err, kerr.InvalidRequest):
			return metaclient.Explain("read as a member of share group "+r.o.group, fe.Err)
		case metaclient.Missing(fe.Err):
			r.app.Hintf("read %s: %s; waiting until the topic exists again, press Ctrl-C to stop", fe.Topic, metaclient.Cause(fe.Err))
		case fatalFetch(fe.Err):
			return r.fetchErrors(ctx, []kgo.FetchError{fe})
		case ctx.Err() == nil:
			r.app.Hintf("read %s: %s; retrying", cmp.Or(fe.Topic, strings.Join(r.topics, ", ")), metaclient.Cause(fe.Err))
		}
	}
	return nil
}
