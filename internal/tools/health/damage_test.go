package health

import (
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestDamageNamesItsWayOut(t *testing.T) {
	type report = chronikapi.DamagedReplica
	held := func(remedy, holder, state string) func(*Facts, *report) {
		return func(_ *Facts, d *report) {
			d.NoDonor = remedy != chronikapi.RemedyAnswer
			d.Holders = chronikapi.Holders{Remedy: remedy, Holdings: []chronikapi.Holding{{From: 10, To: 20, Holder: holder,
				State: state, Name: "7", Topic: "old", Address: "kafka:9092", Recopy: holder == chronikapi.HolderSource}}}
		}
	}
	for name, c := range map[string]struct {
		change    func(f *Facts, d *report)
		want, not string
	}{
		"no donor":         {func(*Facts, *report) {}, "chronikctl partition discard-damage orders:0", "trim"},
		"a donor":          {func(_ *Facts, d *report) { d.NoDonor = false }, "node 1 repairs", "discard-damage"},
		"full disk":        {func(_ *Facts, d *report) { d.NoDonor, d.NoRoom = false, true }, "free space", "discard-damage"},
		"full, no donor":   {func(_ *Facts, d *report) { d.NoRoom = true }, "free space", "discard-damage"},
		"another can lead": {func(f *Facts, _ *report) { f.Partitions[0].ISR = []int32{1, 2} }, "takes over", "discard-damage"},
		"a node is down":   {func(f *Facts, _ *report) { f.Nodes[3].State = Unreachable }, "start node 3", "discard-damage"},
		"forbidden":        {func(_ *Facts, d *report) { d.Forbidden = true }, "everything in /data/topics", "discard-damage"},
		"version 4":        {func(f *Facts, _ *report) { f.Nodes[1].FinalizedVersion = 4 }, "chronikctl topic trim orders:0 --before 41", "discard-damage"},
		"compacted, 4":     {func(f *Facts, d *report) { f.Nodes[1].FinalizedVersion, d.Trimmable = 4, false }, "cluster upgrade --finalize", "trim"},
		"follower":         {func(f *Facts, d *report) { d.Partition, d.Forbidden = 1, true }, "nothing to do", "chown"},
		"a backup": {held(chronikapi.RemedyDiscard, chronikapi.HolderBackup, chronikapi.HoldingHas),
			"backup restore 7 --topic old --as old-backup-7\nno replica can supply", "recopy"},
		"a silent backup": {held(chronikapi.RemedyDiscard, chronikapi.HolderBackup, chronikapi.HoldingUnknown),
			"backup 7 could not be checked for offsets 10 to 19", "restore"},
		"a source": {held(chronikapi.RemedyRecopy, chronikapi.HolderSource, chronikapi.HoldingHas),
			"chronikctl mirror recopy orders", "discard-damage"},
		"part of a source": {held(chronikapi.RemedyDiscard, chronikapi.HolderSource, chronikapi.HoldingHas),
			"chronikctl -b kafka:9092 consume old -p 0 -o 10:20", "recopy"},
		"a silent store": {held(chronikapi.RemedyAnswer, chronikapi.HolderStore, chronikapi.HoldingUnknown),
			"chronikctl topic trim orders:0 --before 41", "repairs"},
		"its directory": {func(f *Facts, d *report) { d.Partition, d.NoDirectory = 1, true }, "chown", "nothing to do"},
	} {
		f := threeNodes()
		f.Nodes[1].SetInfo(&chronikapi.NodeInfoResponse{FaultFrom: chronikapi.None, DataDir: "/data", Damaged: []report{
			{Topic: "orders", Ranges: []chronikapi.DamagedRange{{From: 10, To: 20}, {From: 30, To: 41}}, NoDonor: true, Trimmable: true}}})
		f.Partitions[0].ISR, f.Nodes[1].FinalizedVersion = []int32{1}, repairVersion
		c.change(f, &f.Nodes[1].Info.Damaged[0])
		all := Judge(f).Findings
		got := all[slices.IndexFunc(all, func(f Finding) bool { return f.Code == PartitionUnreadable || f.Code == PartitionRepairing })]
		if !strings.HasSuffix(got.Text, "(offsets 10 to 19, 30 to 40 on node 1)") || !strings.Contains(got.Next, c.want) || strings.Contains(got.Next, c.not) {
			t.Errorf("%s: %s\nnext: %s", name, got.Text, got.Next)
		}
	}
}

func TestOneCommandDiscardsAllLostRanges(t *testing.T) {
	f, ranges := threeNodes(), []chronikapi.DamagedRange{{From: 10, To: 20}}
	f.Nodes[1].SetInfo(&chronikapi.NodeInfoResponse{FaultFrom: chronikapi.None, Damaged: []chronikapi.DamagedReplica{
		{Topic: "orders", Ranges: ranges, NoDonor: true}, {Topic: "orders", Partition: 1, Ranges: ranges, NoDonor: true}}})
	f.Nodes[1].FinalizedVersion = repairVersion
	for i := range 2 {
		f.Partitions[i].Leader, f.Partitions[i].ISR = 1, []int32{1}
	}
	all := Judge(f).Findings
	if !slices.ContainsFunc(all, func(f Finding) bool { return strings.HasSuffix(f.Next, "discard-damage orders:0 orders:1") }) {
		t.Errorf("%+v", all)
	}
	const plural = "2 partitions have damaged data on their leaders"
	if !slices.ContainsFunc(all, func(f Finding) bool { return strings.HasPrefix(f.Text, plural) }) {
		t.Errorf("%+v", all)
	}
}
