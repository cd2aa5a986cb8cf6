package ctl

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kfake"
	"github.com/twmb/franz-go/pkg/kmsg"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

func wantOutput(t *testing.T, sh shell, line string, code int, texts ...string) {
	t.Helper()
	r := sh.run(t, strings.Fields(line)...)
	for _, text := range texts {
		if r.code != code || !strings.Contains(r.out+r.err, text) {
			t.Errorf("%s: want exit code %d and %q: %+v", line, code, text, r)
		}
	}
}

// The mirror's login may see only some of the source's topics, so even the lock-out of all that it has must name them (X20).
func TestLockOutNamesEachTopic(t *testing.T) {
	m, done, names := soundMirror("kafka1", mirrorTopic("t0", "following", 0, 0)), chronikapi.CutOverMirrorResponse{State: chronikapi.CutOverDone, WithoutACL: []string{"t3"}, SourceUser: "copier"}, ""
	m.Topics = nil
	for n := range 12 {
		name := fmt.Sprint("t", n)
		m.Topics, names = append(m.Topics, mirrorTopic(name, "following", 0, 0)), names+" topic/"+name
		done.Topics = append(done.Topics, chronikapi.CutOverTopic{Topic: name, State: chronikapi.MirrorPromoted})
	}
	f := &fakeMirrors{mirrors: []chronikapi.MirrorStatus{m}}
	_, sh := newChronikShell(t, func(req kmsg.Request) kmsg.Response {
		if _, ok := req.(*chronikapi.CutOverMirrorRequest); ok {
			resp := done
			return &resp
		}
		return f.answer(req)
	})
	wantOutput(t, sh, "mirror promote --all", cli.ExitOK, "acl create '*' write"+names+" --deny", "first ACL of t3 on the source",
		"acl create copier describe topic/t3\n", "--operation Describe --topic=t3\n")
	f.mirrors[0].ACLs, done.WithoutACL = false, nil
	wantOutput(t, sh, "mirror promote --all", cli.ExitOK, "where the lock-out is a topic's first ACL")
}

func TestAccessDifferencesFailStatusAndVerify(t *testing.T) {
	source, there := newShell(t, kfake.ClusterID("c-source"), kfake.SeedTopics(1, "orders"))
	f := mirrorOf(source)
	_, sh := newChronikShell(t, f.answer, kfake.SeedTopics(1, "orders"))
	theirs, ours := clientOf(t, there), clientOf(t, sh)
	allow(t, theirs, "anna", "read", "ord*")
	allow(t, ours, "anna", "read", "orders") // X18 makes it literal
	wantOutput(t, sh, "mirror verify", cli.ExitOK, "1 ACL")
	allow(t, ours, "ben", "read", "*")
	wantOutput(t, sh, "mirror verify", cli.ExitNo, "only here: allow ben read on topic/*")

	a := chronikapi.MirrorAccess{Text: "ben reads", State: chronikapi.AccessOpen, Remove: true, Resource: "topic", Pattern: "literal", Name: "*",
		Principal: "User:ben", Host: "*", Operation: "read", Permission: "allow"}
	f.set(func() { f.mirrors[0].Access = []chronikapi.MirrorAccess{a} })
	wantOutput(t, sh, "mirror verify", cli.ExitNo, "ben reads")
	wantOutput(t, sh, "mirror status", cli.ExitNo, "access differs from the source's: ben reads", "acl delete ben read 'topic/*'")
	a.State = chronikapi.AccessAccepted
	f.set(func() { f.mirrors[0].Access = []chronikapi.MirrorAccess{a} })
	wantOutput(t, sh, "mirror verify", cli.ExitOK, "Left out: ben reads")
	wantOutput(t, sh, "mirror status", cli.ExitOK, "orders")
}
