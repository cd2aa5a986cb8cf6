package ctl

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/ctl/ctltest"
)

// The mirror has a topic whose source has grown since its promotion, one that is locked here, and a group that works on both clusters.
func TestCutOverTakesPatternsAndSaysWhatIsAmiss(t *testing.T) {
	m := soundMirror("kafka1", mirrorTopic("grown", "promoted", -1, -1), mirrorTopic("locked", "following", 0, 0),
		mirrorTopic("pay-eu", "following", 0, 0), mirrorTopic("pay-test", "following", 0, 0), mirrorTopic("pay-us", "following", 0, 0))
	m.Topics[0].SourceGrown, m.Topics[4].Lost = 3, 70
	m.Groups = []chronikapi.MirrorGroup{{Group: "billing", State: "committed here", Diverged: true}, {Group: "early", State: "members here"}}
	f := &fakeMirrors{mirrors: []chronikapi.MirrorStatus{m}}
	_, sh := newChronikShell(t, func(request kmsg.Request) kmsg.Response {
		req, ok := request.(*chronikapi.CutOverMirrorRequest)
		if !ok {
			return f.answer(request)
		}
		resp := &chronikapi.CutOverMirrorResponse{Mirror: req.Mirror, State: chronikapi.CutOverDone}
		for _, name := range req.Topics {
			resp.Topics = append(resp.Topics, chronikapi.CutOverTopic{Topic: name, State: "promoted", Locked: name == "locked"})
		}
		if !req.ValidateOnly {
			f.set(func() { f.changes = append(f.changes, strings.Join(req.Topics, " ")) })
		} else if !req.Failover {
			resp.State = chronikapi.CutOverPlanned
		}
		return resp
	}, kfake.SeedTopics(1, "grown", "locked", "pay-eu", "pay-us"))
	text := f.transcript(t, sh, "mirror status --groups", "mirror promote pay*,!pay-test grown locked", "mirror failover !pay* --yes",
		"mirror promote pay.*", "mirror promote pay* !pay-tset", "mirror promote pay* !pay-*", "mirror promote pay[", "mirror promote locked,", "mirror pause pay*",
		"mirror promote grown --dry-run", "mirror promote grown pay-eu --dry-run", "mirror promote shop* --mirror kafka1")
	f.set(func() { f.mirrors[0].HiddenTopics = 1 })
	ctltest.Golden(t, "mirror-ready", text+f.transcript(t, sh, "mirror promote shop*", "mirror promote pay-e*", "mirror failover pay-e* --yes", "mirror promote pay-eu"))
}
