package holders

import (
	"slices"
	"testing"

	api "github.com/chronik-io/chronik/internal/chronikapi"
)

func holding(holder, state string, from, to int64) api.Holding {
	return api.Holding{Holder: holder, State: state, From: from, To: to, Recopy: holder == api.HolderSource}
}

func TestEachOffsetIsJudgedByItsBestHolder(t *testing.T) {
	promoted := holding(api.HolderSource, api.HoldingHas, 0, 30)
	promoted.Recopy = false
	all := []Range{{10, 20}}
	for name, c := range map[string]struct {
		holdings []api.Holding
		remedy   string
		lost     []Range
	}{
		"nobody":          {nil, api.RemedyDiscard, all},
		"a damaged store": {[]api.Holding{holding(api.HolderStore, api.HoldingDamaged, 0, 30)}, api.RemedyDiscard, all},
		"a silent store":  {[]api.Holding{holding(api.HolderStore, api.HoldingUnknown, 0, 30)}, api.RemedyAnswer, nil},
		"a silent backup": {[]api.Holding{holding(api.HolderBackup, api.HoldingUnknown, 0, 30)}, api.RemedyDiscard, all},
		"a silent source": {[]api.Holding{holding(api.HolderSource, api.HoldingUnknown, 0, 30)}, api.RemedyDiscard, all},
		"the source":      {[]api.Holding{holding(api.HolderSource, api.HoldingHas, 0, 30)}, api.RemedyRecopy, all},
		"promoted":        {[]api.Holding{promoted}, api.RemedyDiscard, all},
		"past retention":  {[]api.Holding{holding(api.HolderSource, api.HoldingHas, 15, 30)}, api.RemedyDiscard, all},
		"half a backup": {[]api.Holding{holding(api.HolderBackup, api.HoldingSupplies, 0, 15)},
			api.RemedyDiscard, []Range{{15, 20}}},
		"a release first": {[]api.Holding{holding(api.HolderStore, api.HoldingSoon, 0, 15)},
			api.RemedyRepair, []Range{{15, 20}}},
		"two halves": {[]api.Holding{holding(api.HolderReplica, api.HoldingSupplies, 15, 20),
			holding(api.HolderBackup, api.HoldingSupplies, 0, 17)}, api.RemedyRepair, nil},
		"a backup while a node is down": {[]api.Holding{holding(api.HolderReplica, api.HoldingUnknown, 10, 20),
			holding(api.HolderBackup, api.HoldingSupplies, 0, 30)}, api.RemedyRepair, nil},
	} {
		a := Decide(all, c.holdings)
		var lost []Range
		for _, p := range a.Parts {
			if p.Prospect == Lost {
				lost = append(lost, p.Range)
			}
		}
		report := a.Report()
		operator := c.remedy == api.RemedyDiscard || c.remedy == api.RemedyRecopy
		if report.Remedy != c.remedy || !slices.Equal(lost, c.lost) || a.MayDiscard() != operator {
			t.Errorf("%s: %s, parts %+v", name, report.Remedy, a.Parts)
		}
		if len(c.holdings) > 0 && len(report.Holdings) == 0 {
			t.Errorf("%s: the report names no holder", name)
		}
	}
}

func TestWhenStoredBatchesRepair(t *testing.T) {
	for name, c := range map[string]struct {
		stored  Stored
		leader  Leader
		repairs bool
	}{
		"as appended":             {Stored{Transactions: true}, Leader{Waits: true}, true},
		"not compacted yet":       {Stored{Compacts: true, Verbatim: 10}, Leader{Compacts: true, Verbatim: 10}, true},
		"below a discard":         {Stored{GapsTo: 15}, Leader{Verbatim: 50}, true},
		"of another copy":         {Stored{Adopted: true}, Leader{}, false},
		"compacted here":          {Stored{}, Leader{Compacts: true, Verbatim: 50}, false},
		"compacted there":         {Stored{Compacts: true, Verbatim: 50}, Leader{}, false},
		"formerly compacted":      {Stored{}, Leader{Clean: 50, Verbatim: 50}, false},
		"a gap that is not here":  {Stored{GapsTo: 15, Verbatim: 15}, Leader{}, false},
		"markers may be lost":     {Stored{Transactions: true}, Leader{Verbatim: 50}, false},
		"a replica could deviate": {Stored{}, Leader{Verbatim: 50, Waits: true}, false},
	} {
		if got := c.stored.Repairs(10, c.leader); got != c.repairs {
			t.Errorf("%s: %v", name, got)
		}
	}
}
