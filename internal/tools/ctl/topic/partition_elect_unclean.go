package topic

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/ctl/command"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

// electUnclean shows the controller's plans for partitions without a leader, and has it execute those that the user confirms.
func electUnclean(parent context.Context, app *cli.App, c *metaclient.Client, o *electOptions, set kadm.TopicsSet) ([]command.ItemResult, error) {
	ask := func(shown []chronikapi.ShownElection, validateOnly bool) ([]chronikapi.ElectionPlan, error) {
		ctx, cancel := app.WithTimeout(parent) // the timeout does not include the time at the prompt
		defer cancel()
		return c.ElectUnclean(ctx, &chronikapi.ElectUncleanRequest{Partitions: shown, ValidateOnly: validateOnly})
	}
	ids := command.SortedPartitions(set)
	all := make([]chronikapi.ShownElection, len(ids))
	for i, id := range ids {
		all[i] = chronikapi.ShownElection{Topic: id.Topic, Partition: id.Partition}
	}
	plans, err := ask(all, true)
	if errors.Is(err, metaclient.ErrNoElectionPlans) {
		return electUnplanned(parent, app, c, o, set)
	}
	if err != nil {
		return nil, err
	}
	results := make([]command.ItemResult, len(plans))
	var shown []chronikapi.ShownElection
	var rows []int // for each of shown, its index in results
	empty := 0
	for i := range plans {
		p := &plans[i]
		if results[i] = planResult(ids[i].Name(), p); p.ErrorCode != 0 {
			continue
		}
		app.Hintf("%s: %s", ids[i].Name(), describeLeader(p))
		for _, r := range p.Replicas {
			if r.NodeID != p.Leader && p.Unclean {
				app.Hintf("  node %d %s", r.NodeID, describeLoss(r, leaderOf(p)))
			}
		}
		if p.Unclean && leaderOf(p).End == 0 {
			empty++
		}
		results[i].Result, all[i].Digest = plannedResult, p.Digest
		shown, rows = append(shown, all[i]), append(rows, i)
	}
	if len(shown) == 0 {
		return results, nil
	}
	nameShareGroups(parent, app, c, all, plans)
	if proceed, err := confirmUnclean(parent, app, c, o, len(shown), empty); err != nil || !proceed {
		return results, err
	}
	if plans, err = ask(shown, false); err != nil {
		return nil, err
	}
	for i, row := range rows {
		results[row] = planResult(results[row].Name, &plans[i])
	}
	return results, nil
}

// electUnplanned elects leaders in a cluster that does not tell which.
func electUnplanned(ctx context.Context, app *cli.App, c *metaclient.Client, o *electOptions, set kadm.TopicsSet) ([]command.ItemResult, error) {
	app.Hintf("▲ %v: it is unknown which replicas will lead, and how many records the others lose. It may be all of them", metaclient.ErrNoElectionPlans)
	proceed, err := confirmUnclean(ctx, app, c, o, len(command.SortedPartitions(set)), 0)
	if err != nil || !proceed {
		return wouldElect(set, "leader and loss are unknown"), err
	}
	return requestElections(ctx, app, c, kadm.ElectLiveReplica, set)
}

// confirmUnclean asks whether to elect leaders for some partitions, of which a number get an empty one.
func confirmUnclean(ctx context.Context, app *cli.App, c *metaclient.Client, o *electOptions, partitions, empty int) (proceed bool, err error) {
	word, err := command.ClusterName(ctx, app, c)
	if err != nil {
		return false, err
	}
	loss := "lose the records that they lack"
	if empty > 0 {
		loss = "lose all records of " + cli.Plural(empty, "partition")
	}
	return o.loss.Confirm(app, o.change, fmt.Sprintf("Elect replicas that are not in sync for %s, and %s?", cli.Plural(partitions, "partition"), loss), word)
}

// planResult returns the result of an election that follows a plan.
func planResult(name string, p *chronikapi.ElectionPlan) command.ItemResult {
	result := electionResult(name, kerr.ErrorForCode(p.ErrorCode), p.ErrorMessage)
	if p.ErrorCode != 0 {
		return result
	}
	parts := []string{describeLeader(p)}
	for _, r := range p.Replicas {
		switch {
		case r.Erased == 0 || !p.Unclean:
		case r.Erased > 0:
			parts = append(parts, fmt.Sprintf("erased on node %d: %d", r.NodeID, r.Erased))
		default:
			parts = append(parts, fmt.Sprintf("erased on node %d: unknown", r.NodeID))
		}
	}
	result.Detail = strings.Join(parts, "; ")
	return result
}

// leaderOf returns the replica that a plan elects.
func leaderOf(p *chronikapi.ElectionPlan) chronikapi.ElectionReplica {
	if i := slices.IndexFunc(p.Replicas, func(r chronikapi.ElectionReplica) bool { return r.NodeID == p.Leader }); i >= 0 {
		return p.Replicas[i]
	}
	return chronikapi.ElectionReplica{NodeID: p.Leader, Start: chronikapi.None, End: chronikapi.None}
}

func describeLeader(p *chronikapi.ElectionPlan) string {
	if !p.Unclean {
		return fmt.Sprintf("node %d leads, which has every acknowledged record", p.Leader)
	}
	return fmt.Sprintf("node %d leads, which %s", p.Leader, describeLog(leaderOf(p)))
}

// describeLog says what a live replica has.
func describeLog(r chronikapi.ElectionReplica) string {
	var text string
	switch {
	case r.End < 0:
		text = "has not reported its records"
	case r.End == 0:
		text = "is empty"
	case r.Start == r.End:
		text = fmt.Sprintf("has no records and ends at offset %d", r.End)
	case r.Start < 0:
		text = fmt.Sprintf("has offsets up to %d", r.End-1)
	default:
		text = fmt.Sprintf("has offsets %d to %d", r.Start, r.End-1)
	}
	if r.State == "damaged" {
		text += " (damaged)"
	}
	return text
}

// describeLoss says what a replica has, and what it loses to a leader.
func describeLoss(r, leader chronikapi.ElectionReplica) string {
	lacking := fmt.Sprintf("its records that node %d lacks", leader.NodeID)
	switch {
	case leader.End == 0:
		lacking = "ALL its records"
	case leader.End > 0:
		lacking += fmt.Sprintf(", including all from offset %d on,", leader.End)
	}
	switch {
	case r.State == "lost":
		return "has lost its disk"
	case r.State == "down" && r.InSync:
		return fmt.Sprintf("is down and has every acknowledged record (number unknown): %s are erased when it returns. Start it instead to lose nothing", lacking)
	case r.State == "down":
		return fmt.Sprintf("is down, and what it has is unknown: %s are erased when it returns", lacking)
	case r.Erased == 0:
		return describeLog(r) + " and loses nothing"
	case r.Erased > 0:
		return fmt.Sprintf("%s: the last %d are erased", describeLog(r), r.Erased)
	}
	return fmt.Sprintf("%s: %s are erased (number unknown)", describeLog(r), lacking)
}
