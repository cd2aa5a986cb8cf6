package ctl

import (
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

func TestUncleanElectionShowsItsPlan(t *testing.T) {
	plan := chronikapi.ElectionPlan{Leader: 1, Unclean: true, Digest: [16]byte{7}, Replicas: []chronikapi.ElectionReplica{{NodeID: 1, State: "up"},
		{NodeID: 2, State: "down", Start: -1, End: -1, Erased: -1}, {NodeID: 3, State: "down", InSync: true, Start: -1, End: -1, Erased: -1}}}
	var confirmed, code atomic.Int32
	cl, sh := newChronikShell(t, func(r kmsg.Request) kmsg.Response {
		req, ok := r.(*chronikapi.ElectUncleanRequest)
		if !ok {
			return r.ResponseKind()
		}
		p := plan
		if !req.ValidateOnly && req.Partitions[0].Digest == plan.Digest {
			confirmed.Add(1)
			p.ErrorCode = int16(code.Load())
		}
		return &chronikapi.ElectUncleanResponse{Plans: []chronikapi.ElectionPlan{p}}
	}, kfake.SeedTopics(1, "orders"))
	answerReplicas(t, cl, sh, func() []int32 { return []int32{1, 2, 3} })
	unplanned := answerElections(cl, 0)
	run := func(flags string) result {
		return sh.run(t, strings.Fields("partition elect orders --unclean "+flags)...)
	}

	r := run("--dry-run -o json")
	for _, want := range []string{"orders-0: node 1 leads, which is empty", "node 2 is down, and what it has is unknown: ALL its records are erased",
		"node 3 is down and has every acknowledged record"} {
		if !strings.Contains(r.err, want) {
			t.Errorf("no %q in %+v", want, r)
		}
	}
	if r.code != 0 || !strings.Contains(r.out, "erased on node 2: unknown; erased on node 3: unknown") {
		t.Errorf("%+v", r)
	}
	if r := run("--yes"); r.code == 0 || !strings.Contains(r.err, "lose all records of 1 partition") || confirmed.Load() != 0 {
		t.Errorf("%+v", r)
	}
	if r := run("--accept-data-loss c-test"); r.code != 0 || confirmed.Load() != 1 || !strings.Contains(r.out, "elected") {
		t.Errorf("%+v", r)
	}
	code.Store(int32(kerr.EligibleLeadersNotAvailable.Code))
	if r := run("--accept-data-loss c-test"); r.code == 0 || unplanned.Load() != 0 {
		t.Errorf("the plan has changed: %+v", r)
	}
}

// The node that is asked knows the request, but the controller runs an earlier release.
func TestUncleanElectionWithoutAPlan(t *testing.T) {
	cl, sh := newChronikShell(t, func(kmsg.Request) kmsg.Response {
		return &chronikapi.ElectUncleanResponse{ErrorCode: kerr.UnsupportedVersion.Code}
	}, kfake.SeedTopics(1, "orders"))
	answerReplicas(t, cl, sh, func() []int32 { return []int32{0} })
	elections := answerElections(cl, 0)
	r := sh.run(t, "partition", "elect", "orders", "--unclean", "--accept-data-loss", "c-test")
	if r.code != 0 || elections.Load() != 1 || !strings.Contains(r.err, "it is unknown which replicas will lead") {
		t.Errorf("%+v", r)
	}
}

func TestMoveOfAnOfflinePartitionWarns(t *testing.T) {
	sh, _, cl := movingShell(t, 0)
	answerReplicas(t, cl, sh, func() []int32 { return []int32{1, 2, 0} })
	for _, flag := range []string{"--cancel", "--replicas=7,2"} {
		if r := sh.run(t, "partition", "move", "orders", flag, "--dry-run"); r.code != 0 || !strings.Contains(r.err, "1 partition without a leader") {
			t.Errorf("%s: %+v", flag, r)
		}
	}
}

func TestEnablingUncleanElectionsWarns(t *testing.T) {
	cl, sh := newShell(t, kfake.SeedTopics(1, "orders"))
	answer(cl, kmsg.DescribeConfigs, func(req *kmsg.DescribeConfigsRequest) kmsg.Response {
		asked := req.Resources[0]
		return &kmsg.DescribeConfigsResponse{Resources: []kmsg.DescribeConfigsResponseResource{{ResourceType: asked.ResourceType, ResourceName: asked.ResourceName,
			Configs: []kmsg.DescribeConfigsResponseResourceConfig{{Name: "unclean.leader.election.enable", Value: kmsg.StringPtr("false"), Source: kmsg.ConfigSourceDefaultConfig}}}}}
	})
	for value, warns := range map[string]bool{"true": true, "false": false} {
		if r := sh.run(t, "config", "set", "orders", "unclean.leader.election.enable="+value, "--dry-run"); strings.Contains(r.err, "offline now") != warns {
			t.Errorf("%s: %+v", value, r)
		}
	}
}
