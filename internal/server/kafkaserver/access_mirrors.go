package kafkaserver

import (
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/security/authz"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// hiddenText replaces an error or warning that may name a topic or group that the client may not describe.
const hiddenText = "the details need permission to describe all topics and groups"

// mirrorChecks are part of checks.
func mirrorChecks() map[kmsg.Key]check {
	return map[kmsg.Key]check{
		kmsg.Key(chronikapi.CreateMirror):    checkCreateMirror,
		kmsg.Key(chronikapi.DescribeMirrors): all(onCluster(metadata.OpDescribe), checkDescribeMirrors),
		kmsg.Key(chronikapi.ChangeMirror):    all(onCluster(metadata.OpAlter), on(checkChangeMirror)),
		kmsg.Key(chronikapi.CutOverMirror):   all(onCluster(metadata.OpAlter), on(checkCutOverMirror)),
	}
}

// checkCreateMirror requires a super user, also for a dry run: the nodes connect to addresses of the client's choice, and the source
// decides which topics and ACLs are created (X1).
func checkCreateMirror(x *access, _ kmsg.Request) verdict { return x.superUserOnly("create a mirror") }

func (x *access) superUserOnly(action string) verdict {
	cluster := authz.Resource{Type: metadata.ACLCluster, Name: metadata.ClusterResource}
	if x.authorizer.Decide(x.im, x.client, metadata.OpAlter, cluster).Reason == authz.SuperUser {
		return verdict{}
	}
	if x.authorizer.Audit {
		x.guard.audit.add(x, &denial{x.client.Principal, metadata.OpAll, cluster.Type, cluster.Name})
		return verdict{}
	}
	return verdict{err: &noSuperUser{x.client.Principal, action}}
}

// noSuperUser is the error for a request that no ACL can allow.
type noSuperUser struct{ principal, action string }

func (e *noSuperUser) Error() string {
	return fmt.Sprintf("only a super user may %s, and %s is not one", e.action, e.principal)
}

// Unwrap returns Kafka's error.
func (e *noSuperUser) Unwrap() error { return kerr.ClusterAuthorizationFailed }

// checkChangeMirror requires a permission on each topic too: to describe it for what can be undone, and otherwise to alter or delete it.
func checkChangeMirror(x *access, req *chronikapi.ChangeMirrorRequest) verdict {
	op := metadata.OpDescribe
	switch {
	case req.Action == chronikapi.MirrorDelete: // it changes no topic
		return verdict{}
	case req.Action == chronikapi.MirrorAccept: // it silences findings about any topic and any ACL
		return x.superUserOnly("accept the findings of a mirror")
	case req.Action == chronikapi.MirrorRecopy:
		op = metadata.OpDelete
	case req.Force:
		op = metadata.OpAlter
	}
	var names []string
	for _, t := range req.Topics {
		names = append(names, t.Topic)
	}
	return verdict{err: x.refuseMirrorTopics(op, req.Mirror, names), amend: func(r kmsg.Response) {
		resp := r.(*chronikapi.ChangeMirrorResponse)
		before := len(resp.Committed)
		resp.Committed = slices.DeleteFunc(resp.Committed, func(c chronikapi.MirrorGroupTopic) bool { return x.hides(metadata.ACLGroup, c.Group) })
		resp.HiddenGroups += int32(before - len(resp.Committed))
	}}
}

func checkCutOverMirror(x *access, req *chronikapi.CutOverMirrorRequest) verdict {
	return verdict{err: x.refuseMirrorTopics(metadata.OpAlter, req.Mirror, req.Topics), amend: func(r kmsg.Response) {
		resp := r.(*chronikapi.CutOverMirrorResponse)
		if len(resp.Obstacles)+len(resp.Warnings) > 0 && !(x.seesEveryName(metadata.ACLTopic) && x.seesEveryName(metadata.ACLGroup)) {
			resp.Obstacles, resp.Warnings = x.hideInSentences(resp.Obstacles), x.hideInSentences(resp.Warnings)
		}
	}}
}

// The forms in which the sentences of a cut-over name groups, and topics other than those of the request.
var (
	groupInSentence = regexp.MustCompile(`group ("(?:[^"\\]|\\.)*")`)
	topicInSentence = regexp.MustCompile(`^topic (\S+) `)
)

// hideInSentences replaces the sentences that name what the client may not describe (X22), and the causes of errors, which can name anything.
func (x *access) hideInSentences(sentences []string) (shown []string) {
	for _, s := range sentences {
		topic := topicInSentence.FindStringSubmatch(s)
		hidden := topic != nil && x.hides(metadata.ACLTopic, topic[1]) || slices.ContainsFunc(groupInSentence.FindAllStringSubmatch(s, -1), func(m []string) bool {
			id, err := strconv.Unquote(m[1])
			return err != nil || x.hides(metadata.ACLGroup, id)
		})
		if what, _, ok := strings.Cut(s, ": "); hidden {
			s = "something is amiss with a topic or group that this user may not describe"
		} else if ok && strings.HasPrefix(s, "cannot ") {
			s = what + ": " + hiddenText
		}
		if !slices.Contains(shown, s) {
			shown = append(shown, s)
		}
	}
	return shown
}

// refuseMirrorTopics checks an operation on the named topics, or on all topics of a mirror if there are no names.
func (x *access) refuseMirrorTopics(op metadata.ACLOperation, mirror string, names []string) error {
	for _, name := range names {
		if err := x.refuse(op, metadata.ACLTopic, name); err != nil {
			return err
		}
	}
	if len(names) > 0 {
		return nil
	}
	for t := range x.im.ClientTopics() {
		if t.Mirror != nil && t.Mirror.MirrorName == mirror {
			if err := x.refuse(op, metadata.ACLTopic, t.Name); err != nil {
				return x.unnamed(err, t.ID)
			}
		}
	}
	return nil
}

func (x *access) hides(t metadata.ACLResource, name string) bool {
	return !x.sees(metadata.OpDescribe, t, name)
}

// checkDescribeMirrors leaves out the topics and groups that the client may not describe.
func checkDescribeMirrors(x *access, r kmsg.Request) verdict {
	for _, name := range r.(*chronikapi.DescribeMirrorsRequest).Topics {
		if err := x.refuse(metadata.OpDescribe, metadata.ACLTopic, name); err != nil {
			return verdict{err: err}
		}
	}
	return verdict{amend: func(r kmsg.Response) {
		resp := r.(*chronikapi.DescribeMirrorsResponse)
		for i := range resp.Mirrors {
			x.hideInMirror(&resp.Mirrors[i])
		}
	}}
}

// hideInMirror runs on the controller, and again on the node that has forwarded the request.
func (x *access) hideInMirror(m *chronikapi.MirrorStatus) {
	const topic, group = metadata.ACLTopic, metadata.ACLGroup
	m.Topics = slices.DeleteFunc(m.Topics, func(t chronikapi.MirrorTopic) bool {
		hidden := x.hides(topic, t.Topic)
		if hidden {
			m.HiddenTopics++
			m.HiddenHalted += t.Halted
		}
		return hidden
	})
	before := len(m.Groups) + len(m.Skipped) + len(m.Excluded)
	m.Groups = slices.DeleteFunc(m.Groups, func(g chronikapi.MirrorGroup) bool { return x.hides(group, g.Group) })
	m.Skipped = slices.DeleteFunc(m.Skipped, func(s chronikapi.MirrorSkip) bool { return x.hides(topic, s.Topic) })
	m.Excluded = slices.DeleteFunc(m.Excluded, func(name string) bool { return x.hides(topic, name) })
	m.SkippedTopics = slices.DeleteFunc(m.SkippedTopics, func(name string) bool { return x.hides(topic, name) })
	// Texts can name any topic or group of the source, also one that the lists do not have.
	if m.HiddenTopics == 0 && before == len(m.Groups)+len(m.Skipped)+len(m.Excluded) && x.seesEveryName(topic) && x.seesEveryName(group) {
		return
	}
	for _, text := range []*string{&m.SourceError, &m.RoundError, &m.SettingsError} {
		if *text != "" {
			*text = hiddenText
		}
	}
	if len(m.Unchecked) > 0 {
		m.Unchecked = []string{"the source: " + hiddenText}
	}
	if len(m.Warnings) > 0 {
		m.Warnings = []string{hiddenText}
	}
	hideAccess(m)
	m.TopicPatterns, m.GroupPatterns = hiddenPatterns(m.TopicPatterns), hiddenPatterns(m.GroupPatterns)
}

// hideAccess keeps only that access differs. The differences can name topics that no ACL names.
func hideAccess(m *chronikapi.MirrorStatus) {
	texts, open := map[string]bool{}, false
	for _, a := range m.Access {
		texts[a.Text], open = true, open || a.State == chronikapi.AccessOpen
	}
	m.ACLDifferences = slices.DeleteFunc(m.ACLDifferences, func(text string) bool { return texts[text] })
	if m.Access = nil; open {
		m.Access = []chronikapi.MirrorAccess{{Text: hiddenText, State: chronikapi.AccessOpen}}
	}
}

// hiddenPatterns keeps that there are patterns, because none would mean everything.
func hiddenPatterns(patterns []string) []string {
	if len(patterns) == 0 {
		return nil
	}
	return []string{chronikapi.HiddenPattern}
}
