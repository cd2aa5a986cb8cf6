package health

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/budget"
	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestBudgetsAreReportedBeforeTheyAreFull(t *testing.T) {
	for _, c := range []struct {
		kind       budget.Kind
		used       int64
		owner      string
		state      State
		text, next string
	}{
		{budget.Groups, 790, "cache-", Healthy, "", ""},
		{budget.Groups, 800, "cache-", Healthy, "from 90 % on new groups of large owners are refused; the largest: cache-* (700 B)", "group delete 'cache-*' '!cache-main' --idle 1d"},
		{budget.Groups, 895, "cache-", Degraded, "): new groups of large owners are refused", "group delete"},
		{budget.TransactionalIDs, 999, "sink-", Degraded, "): new transactional ids are refused", "txn delete 'sink-*' --idle 1d"},
		{budget.Groups, 1100, "", Degraded, "110 %", "group delete PATTERN"},
		{budget.Groups, 1100, "*\x1b", Degraded, "110 %", "group delete PATTERN"},
		{budget.FetchSessions, 1000, "app-", Healthy, "evicted", "client list"},
		{"of-a-later-release", 1000, "", Healthy, "of-a-later-release", "more memory"},
	} {
		f := threeNodes()
		f.Nodes[2].Info = &chronikapi.NodeInfoResponse{NodeID: 2, FaultFrom: chronikapi.None, Budgets: []chronikapi.NodeBudget{{
			Kind: string(c.kind), UsedBytes: c.used, LimitBytes: 1000,
			Owners: []chronikapi.BudgetOwner{{Name: c.owner, Prefix: true, Bytes: 700}, {Name: "cache-main", Bytes: 1}},
		}}}
		s := Judge(f)
		got := s.Finding(NodeBudget, 2)
		if s.State != c.state || (got == nil) != (c.text == "") {
			t.Errorf("%+v: %s, %+v", c, s.State, s.Findings)
		} else if got != nil && (!strings.Contains(got.Text, c.text) || !strings.Contains(got.Next, c.next) || strings.Contains(got.Text, "\x1b")) {
			t.Errorf("%+v: %+v", c, got)
		}
	}
}
