package mirror

import (
	"testing"
	"testing/synctest"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/remote/mirror/fetcher"
	"github.com/chronik-io/chronik/internal/remote/mirror/reconcile"
)

func (r *rig) loses(n int64) {
	r.reports(func(p *fetcher.Progress) {
		if p.Partition == 1 {
			p.Lost, p.LostEnd = n, 10+n
		}
	})
}

func (r *rig) accept(dryRun bool) (*chronikapi.ChangeMirrorResponse, error) {
	return r.Change(r.t.Context(), &chronikapi.ChangeMirrorRequest{Action: chronikapi.MirrorAccept, Mirror: "m", ValidateOnly: dryRun})
}

func TestLossesLastUntilTheyAreAccepted(t *testing.T) {
	run(t, metadata.MirrorAlarmVersion, func(r *rig) {
		stored := func() metadata.MirrorLoss { return r.Image().Topic("a").Partitions[1].Mirror.Loss }
		r.loses(70)
		r.mirror("a")
		time.Sleep(6 * time.Second)
		r.want("the first is stored at once", stored(), metadata.MirrorLoss{Offsets: 70, End: 80})
		r.loses(75)
		time.Sleep(50 * time.Second)
		r.want("within the minute", []int64{stored().Offsets, r.status().Topics[0].Lost}, "[70 75]")
		time.Sleep(15 * time.Second)
		r.loses(0)
		r.Lead(false, 1)
		r.Lead(true, 2)
		synctest.Wait()
		r.want("with another controller and leader", r.status().Topics[0].Lost, 75)
		wantSentences(r.t, must(r.accept(true)).Accepted, "offsets of a-1 that the source deleted before they were copied: 75")
		r.want("after a dry run", r.status().Topics[0].Lost, 75)
		r.loses(77)
		must(r.accept(false))
		r.want("accepted", []any{r.status().Topics[0].Lost, must(r.accept(true)).Accepted}, "[0 []]")
		r.loses(78)
		time.Sleep(6 * time.Second)
		r.want("the next one", []int64{stored().Open(), r.status().Topics[0].Lost}, "[1 1]")
	})
}

func TestAlarmsAreNotStoredBeforeTheUpgradeIsFinalized(t *testing.T) {
	run(t, metadata.MirrorVersion, func(r *rig) {
		r.loses(70)
		r.mirror("a")
		offset := r.Image().Offset()
		time.Sleep(2 * time.Minute)
		_, err := r.accept(false)
		r.wantError("accept", err, metadata.ErrVersion)
		r.want("loss and events", []int64{r.status().Topics[0].Lost, r.Image().Offset() - offset}, "[70 0]")
	})
}

func TestAcceptedDifferenceIsAFindingWhenItReturns(t *testing.T) {
	run(t, metadata.MirrorAlarmVersion, func(r *rig) {
		w := must(r.watchOf(r.mirror("a")))
		finds := func(topics ...reconcile.Skip) []string {
			w.observe(func(o *observations) { o.report.Topics = topics })
			must(0, w.forgetAccepted(r.t.Context()))
			return r.status().SkippedTopics
		}
		x, y := reconcile.Skip{Topic: "x"}, reconcile.Skip{Topic: "y"}
		r.want("skipped", finds(x, reconcile.Skip{Topic: "new", Reason: "topic new " + beingCreated}), "[x]")
		must(r.accept(false))
		r.want("accepted", finds(x, y), "[y]")
		finds(y)
		r.want("returned", finds(x, y), "[x y]")
	})
}

// The last controller may have known skipped topics and differences in access, which are not stored.
func TestMirrorIsUncheckedUntilTheControllersFirstPass(t *testing.T) {
	run(t, metadata.MirrorAlarmVersion, func(r *rig) {
		r.loses(0)
		r.mirror("a")
		time.Sleep(passTimeout + time.Second)
		s := r.status()
		r.want("after a pass that has failed", []bool{len(s.Unchecked) > 0, s.SettingsError != ""}, "[false true]")
		r.Lead(true, 2)
		synctest.Wait()
		r.want("with another controller", r.status().Unchecked, []string{chronikapi.MirrorNotComparedYet})
	})
}
