package ctl

import (
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

func TestDeleteIdleGroups(t *testing.T) {
	var deletions, partitions atomic.Int32
	partitions.Store(1)
	_, sh := newChronikShell(t, func(req kmsg.Request) kmsg.Response {
		resp := req.ResponseKind()
		r, ok := resp.(*chronikapi.DeleteIdleGroupsResponse)
		if !ok {
			return resp
		}
		r.Partitions = partitions.Load()
		switch req := req.(*chronikapi.DeleteIdleGroupsRequest); {
		case req.From > 0 || req.IdleMs != 86_400_000:
			r.Partition = -1
		case req.DryRun:
			r.Idle, r.InUse = 8, 1
			r.Examples = []chronikapi.IdleGroup{{Group: "cache-\x1b", IdleMs: 3 * 86_400_000}}
		default:
			r.Idle, r.InUse = 4, 1
			r.More = deletions.Add(1) == 1
		}
		return resp
	}, kfake.NumBrokers(1))
	sh.expect(t, "group delete cache-* --idle 1d --dry-run", 0,
		`^8 idle groups would be deleted\n  - cache-[^\x1b]+, idle for 3.*\n  and 7 more\n1 group kept: in use\n`)
	sh.expect(t, "group delete cache-* --idle 1d", cli.ExitUsage, `8 idle groups would be deleted(.|\n)*--yes`)
	for _, args := range []string{"x --idle soon", "x --idle=-1h", "x --idle=", "[ --idle 1d", "!x --idle 1d"} {
		sh.expect(t, "group delete --yes "+args, cli.ExitUsage, "pattern|duration")
	}
	if deletions.Load() != 0 {
		t.Fatal("groups were deleted without confirmation")
	}
	sh.expect(t, "group delete cache-* --idle 1d --yes", 0, `^8 idle groups deleted\n1 group kept: in use\n`)
	sh.expect(t, "group delete cache-* --idle 1d --dry-run -o csv", 0, `inUse`)
	partitions.Store(3)
	sh.expect(t, "group delete cache-* --idle 1d --dry-run -o json", cli.ExitPartial, "reached for 2 of the 3 partitions")
}

func TestDeleteIdleGroupsOfKafka(t *testing.T) {
	sh, _ := newGroups(t)
	sh.expect(t, "group delete bil* --yes", cli.ExitFailed, "--idle")
	sh.expect(t, "group delete bil* --idle 1ms --yes", cli.ExitPartial, `0 idle groups deleted(.|\n)*--idle 0s`)
	sh.expect(t, "group delete bil* --idle 0s --dry-run", 0, `1 idle group would be deleted\n  - billing\n`)
	sh.expect(t, "group delete bil* --idle 0s --yes", 0, `1 idle group deleted`)
	sh.expect(t, "group list -o name", 0, `^group/audit\n$`)
}
