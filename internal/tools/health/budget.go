package health

import (
	"fmt"
	"strings"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// The last newcomer leaves a little of a budget unused, so these are a little below 100 and 90.
const (
	fullPercent    = 99 // from here on a budget counts as full
	reservePercent = 89 // from here on only its reserve for small owners is left
)

// budgetKind says how a kind of state is reported.
type budgetKind struct {
	noun string
	// whenFull is what happens in a full budget, as a clause.
	whenFull string
	// locksOut is set if applications then cannot start.
	locksOut bool
	// inReserve is what happens while only the reserve is left; empty for a kind without one.
	inReserve string
	// free returns the step that frees memory. patterns select the names of the largest owner, or are
	// a placeholder.
	free func(patterns []string) string
}

var budgetKinds = map[budget.Kind]budgetKind{
	budget.Groups: {
		noun: "groups", whenFull: "new groups are refused", locksOut: true,
		inReserve: "new groups of large owners are refused",
		free:      deleteIdle("groups", "group delete"),
	},
	budget.ShareState: {
		noun: "the state of share groups", whenFull: "share groups get no new partitions", locksOut: true,
		free: deleteIdle("groups", "group delete"),
	},
	budget.TransactionalIDs: {
		noun: "transactional ids", whenFull: "new transactional ids are refused", locksOut: true,
		inReserve: "new transactional ids of large owners are refused",
		free:      deleteIdle("ids", "txn delete"),
	},
	budget.Partitions: {
		noun: "partitions", whenFull: "new topics and partitions are refused",
		free: always("to delete topics for good: chronikctl topic delete TOPIC --now\n" +
			"topics in the trash count too: chronikctl topic list --trash"),
	},
	budget.ACLs: {
		noun: "ACLs", whenFull: "new ACLs are refused",
		free: always("delete ACLs, or replace many by one for a prefix: chronikctl acl list"),
	},
	budget.FetchSessions: {
		noun: "fetch sessions", whenFull: "unused sessions are evicted, and further consumers fetch without one",
		free: always("let the consumers reuse their sessions; to find them: chronikctl client list"),
	},
	budget.ProducerIDs: {
		noun: "producer ids", whenFull: "the least recently used are evicted",
		free: always("let the clients reuse their producers, or raise producer_state_bytes (docs/reference/limits.md, Producer ids)"),
	},
}

func always(text string) func([]string) string { return func([]string) string { return text } }

// deleteIdle returns the step for a command that deletes by pattern and age. It shows a plan first.
func deleteIdle(what, command string) func([]string) string {
	return func(patterns []string) string {
		return fmt.Sprintf("to delete abandoned %s: %s", what, cli.Ctl(command, patterns).With("--idle", "1d"))
	}
}

// judgeBudgets reports each kind of state that takes most of its budget on a node.
func (s *Status) judgeBudgets(f *Facts) {
	for _, id := range f.ids() {
		if info := f.Nodes[id].Info; info != nil {
			for i := range info.Budgets {
				s.judgeBudget(id, &info.Budgets[i])
			}
		}
	}
}

func (s *Status) judgeBudget(node int32, b *chronikapi.NodeBudget) {
	percent := 100 * b.UsedBytes / max(b.LimitBytes, 1)
	if percent < budget.WarnPercent {
		return
	}
	kind, known := budgetKinds[budget.Kind(b.Kind)]
	if !known { // of a later release
		kind = budgetKind{noun: cli.Printable(b.Kind), whenFull: "more may be refused", free: always("read the log of the node")}
	}
	finding := Finding{Code: NodeBudget, Severity: Healthy, Nodes: []int32{node}, Budget: b.Kind}
	consequence := "at 100 % " + kind.whenFull
	switch {
	case percent >= fullPercent:
		consequence = kind.whenFull
		if kind.locksOut {
			finding.Severity = Degraded
		}
	case percent >= reservePercent && kind.inReserve != "":
		consequence = kind.inReserve
		finding.Severity = Degraded
	case kind.inReserve != "":
		consequence = "from 90 % on " + kind.inReserve
	}
	finding.Text = fmt.Sprintf("node %d uses %d %% of its memory for %s (%s of %s): %s%s",
		node, percent, kind.noun, cli.Bytes(b.UsedBytes), cli.Bytes(b.LimitBytes), consequence, describeOwners(b.Owners))
	finding.Next = kind.free(largestPatterns(b.Owners)) + "\nor give the node more memory (docs/reference/limits.md, State that clients create)"
	s.add(finding)
}

// describeOwners returns a clause that names the owners, or "" if there are none.
func describeOwners(owners []chronikapi.BudgetOwner) string {
	var names []string
	for _, o := range owners {
		name := cli.Printable(o.Name)
		if o.Prefix {
			name += "*"
		}
		names = append(names, fmt.Sprintf("%s (%s)", name, cli.Bytes(o.Bytes)))
	}
	if len(names) == 0 {
		return ""
	}
	return "; the largest: " + strings.Join(names, ", ")
}

// largestPatterns returns the patterns for the names of the largest owner, without those of the other
// owners. They are a placeholder if a name is no safe pattern: a client chooses it, so it may be empty or
// have wildcards.
func largestPatterns(owners []chronikapi.BudgetOwner) []string {
	placeholder := []string{"PATTERN"}
	if len(owners) == 0 {
		return placeholder
	}
	var patterns []string
	for i, o := range owners {
		if i > 0 && !(owners[0].Prefix && strings.HasPrefix(o.Name, owners[0].Name) && o.Name != owners[0].Name) {
			continue
		}
		if o.Name == "" || strings.ContainsAny(o.Name, `*?[\!`) || strings.HasPrefix(o.Name, "-") {
			return placeholder
		}
		pattern := o.Name
		if o.Prefix {
			pattern += "*"
		}
		if i > 0 {
			pattern = "!" + pattern
		}
		patterns = append(patterns, pattern)
	}
	return patterns
}
