//go:build !old

package clients

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// The kinds of groups.
const (
	classicKind  = "classic"
	consumerKind = "consumer" // KIP-848
	shareKind    = "share"    // KIP-932
)

// releaseEvery makes share consumers release the first delivery of each record whose number it divides.
const releaseEvery = 7

// joining says where a member works.
type joining struct{ servers, kind, group, topic string }

// member works in a group until ctx ends, and then leaves it. It reports events as history_test.go describes them.
type member func(ctx context.Context, x joining, report func(event)) error

// membersOf returns franz-go and the programs in the file CHRONIK_MEMBERS.
func membersOf(t *testing.T) map[string]member {
	all := map[string]member{"franz-go": workWithFranz}
	for name, command := range programsIn(t, "CHRONIK_MEMBERS") {
		all[name] = workWithProgram(command)
	}
	return all
}

// programsIn reads the file that a variable names, if it is set. Each line has a name and a command.
func programsIn(t *testing.T, variable string) map[string][]string {
	all := map[string][]string{}
	if path := os.Getenv(variable); path != "" {
		list, err := os.ReadFile(path)
		if err != nil {
			t.Fatal(err)
		}
		for line := range strings.Lines(string(list)) {
			words := strings.Fields(line)
			all[words[0]] = words[1:]
		}
	}
	return all
}

// workWithProgram runs COMMAND ADDRESSES KIND GROUP TOPIC.
func workWithProgram(command []string) member {
	return func(ctx context.Context, x joining, report func(event)) error {
		return runProgram(ctx, slices.Concat(command, []string{x.servers, x.kind, x.group, x.topic}), report)
	}
}

// runProgram runs a command until ctx ends. The program prints a line "MICROSECONDS WHAT NUMBER" for each event, and stops in order when its
// input ends.
func runProgram(ctx context.Context, command []string, report func(event)) error {
	cmd := exec.CommandContext(ctx, command[0], command[1:]...)
	var stderr strings.Builder
	in, err := cmd.StdinPipe()
	if err != nil {
		return err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return err
	}
	cmd.Stderr, cmd.Cancel, cmd.WaitDelay = &stderr, in.Close, patience
	if err := cmd.Start(); err != nil {
		return err
	}
	for lines := bufio.NewScanner(out); lines.Scan(); {
		var e event
		var micros int64
		if _, err := fmt.Sscan(lines.Text(), &micros, &e.what, &e.number); err != nil {
			e.what = lines.Text() // the history reports it
		}
		e.at = time.UnixMicro(micros)
		report(e)
	}
	if err := cmd.Wait(); ctx.Err() == nil || !cmd.ProcessState.Success() {
		text := stderr.String()
		return fmt.Errorf("the program has ended: %v\n%s", err, text[max(0, len(text)-4000):])
	}
	return nil
}

func workWithFranz(ctx context.Context, x joining, report func(event)) error {
	options := []kgo.Opt{kgo.SeedBrokers(strings.Split(x.servers, ",")...), kgo.ConsumeTopics(x.topic), kgo.FetchMaxWait(500 * time.Millisecond)}
	tell := func(what string, number int) { report(event{at: time.Now(), what: what, number: number}) }
	if x.kind == shareKind {
		return shareWithFranz(ctx, append(options, kgo.ShareGroup(x.group)), tell)
	}
	if x.kind == consumerKind {
		options = append(options, kgo.ServerSideBalancer())
	}
	return consumeWithFranz(ctx, append(options, kgo.ConsumerGroup(x.group)), tell)
}

func numberOf(r *kgo.Record) (n int) {
	if _, err := fmt.Sscan(string(r.Value), &n); err != nil {
		return -1 // nobody wrote that
	}
	return n
}

func consumeWithFranz(ctx context.Context, options []kgo.Opt, tell func(string, int)) error {
	each := func(what string) func(context.Context, *kgo.Client, map[string][]int32) {
		return func(_ context.Context, _ *kgo.Client, topics map[string][]int32) {
			for _, partitions := range topics {
				for _, p := range partitions {
					tell(what, int(p))
				}
			}
		}
	}
	c, err := kgo.NewClient(append(options, kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
		kgo.OnPartitionsAssigned(each(assigned)), kgo.OnPartitionsRevoked(each(revoked)), kgo.OnPartitionsLost(each(lost)))...)
	if err != nil {
		return err
	}
	defer c.CloseAllowingRebalance()
	for ctx.Err() == nil {
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) { tell(delivered, numberOf(r)) })
		if err := c.CommitUncommittedOffsets(context.WithoutCancel(ctx)); err != nil {
			return fmt.Errorf("commit: %w", err)
		}
		c.AllowRebalance()
	}
	return nil
}

func shareWithFranz(ctx context.Context, options []kgo.Opt, tell func(string, int)) error {
	var mu sync.Mutex
	failed := map[int32]bool{} // by partition that has a result, since the last poll
	c, err := kgo.NewClient(append(options, kgo.ShareAckCallback(func(_ *kgo.Client, results kgo.ShareAckResults) {
		mu.Lock()
		defer mu.Unlock()
		for _, r := range results {
			failed[r.Partition] = failed[r.Partition] || r.Err != nil
		}
	}))...)
	if err != nil {
		return err
	}
	defer c.Close()
	for ctx.Err() == nil {
		var accepting []*kgo.Record
		c.PollFetches(ctx).EachRecord(func(r *kgo.Record) {
			if tell(delivered, numberOf(r)); numberOf(r)%releaseEvery == 0 && r.DeliveryCount() == 1 {
				r.Ack(kgo.AckRelease)
				return
			}
			tell(processed, numberOf(r))
			r.Ack(kgo.AckAccept)
			accepting = append(accepting, r)
		})
		if err := c.FlushAcks(context.WithoutCancel(ctx)); err != nil {
			return fmt.Errorf("acknowledge: %w", err)
		}
		mu.Lock()
		for _, r := range accepting {
			if bad, answered := failed[r.Partition]; answered && !bad {
				tell(confirmed, numberOf(r))
			}
		}
		clear(failed)
		mu.Unlock()
	}
	return nil
}
