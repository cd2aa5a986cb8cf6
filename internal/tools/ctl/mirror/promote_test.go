package mirror

import (
	"errors"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/health"
	"github.com/chronik-io/chronik/internal/tools/mirrorcheck"
)

func TestOnlyWatchedTopicsWithoutGapsAreComplete(t *testing.T) {
	for _, c := range []struct {
		lag                 int64
		unwatched, complete bool
	}{{-1, false, true}, {3, false, false}, {-1, true, false}} {
		r := &cutOverResult{State: chronikapi.CutOverDone, Topics: []cutOverTopic{{Topic: "a", State: chronikapi.MirrorPromoted, Lag: c.lag}}}
		text := promoteText(r, &health.Mirror{Topics: []health.MirrorTopic{{Topic: "a", NotWatched: c.unwatched}}}, copyDamage{})
		if len(text) != 1 || strings.Contains(text[0], "complete") != c.complete {
			t.Errorf("%+v: %q", c, text)
		}
	}
}

func TestVerifySuggestsRecopyOnlyBeforeTheCutOver(t *testing.T) {
	for state, want := range map[string]bool{chronikapi.MirrorFollowing: true, chronikapi.MirrorPromoted: false} {
		r := &mirrorcheck.Report{Notes: []mirrorcheck.Note{{Kind: mirrorcheck.Differs, Subject: "partition/a-b-0"}}}
		var e *cli.Error
		if err := verdict(r, &health.Mirror{Topics: []health.MirrorTopic{{Topic: "a-b", State: state}}}); !errors.As(err, &e) || strings.Contains(e.Next, "recopy") != want {
			t.Errorf("%s: %+v", state, e)
		}
	}
}

func TestDamagedOrUncheckedCopyIsNotCalledComplete(t *testing.T) {
	r := &cutOverResult{State: chronikapi.CutOverDone, Topics: []cutOverTopic{{Topic: "a", State: chronikapi.MirrorPromoted}}}
	for want, damage := range map[string]copyDamage{
		"with damaged records": {damaged: []string{"a"}},
		"could not be checked": {unchecked: []string{"a"}},
	} {
		if text := promoteText(r, &health.Mirror{}, damage); len(text) != 1 || !strings.Contains(text[0], want) {
			t.Errorf("%s: %q", want, text)
		}
	}
}

func TestPlanDoesNotPromiseToPromoteADamagedCopy(t *testing.T) {
	m := &health.Mirror{Name: "m", Topics: []health.MirrorTopic{
		{Topic: "damaged", State: chronikapi.MirrorFollowing, Damaged: 1},
		{Topic: "discarded", State: chronikapi.MirrorFollowing, Discarded: 9},
		{Topic: "moved", State: chronikapi.MirrorFailedOver, Discarded: 9},
		{Topic: "sound", State: chronikapi.MirrorFollowing},
	}}
	for topic, want := range map[string][]string{
		"damaged":   {"Would not promote damaged, sound", "chronikctl status", "mirror recopy damaged "},
		"discarded": {"Would not promote discarded, sound", "mirror recopy discarded ", "mirror accept --mirror m"},
		"moved":     {"Would promote sound"},
	} {
		r := &cutOverResult{Topics: []cutOverTopic{{Topic: topic}, {Topic: "sound"}}}
		got := strings.Join(append(planText(r, m), findBlockingDamage(r, m).remedies(m)...), "\n")
		for _, text := range want {
			if !strings.Contains(got, text) {
				t.Errorf("%s: want %q in:\n%s", topic, text, got)
			}
		}
	}
}
