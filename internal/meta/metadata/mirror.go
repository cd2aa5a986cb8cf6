package metadata

import (
	"errors"
	"fmt"
	"iter"
	"net"
	"path"
	"slices"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/chronik-io/chronik/internal/uuid"
)

// Limits of mirrors.
const (
	// MaxMirrors is the number of mirrors that a cluster can have.
	MaxMirrors = 16
	// MaxMirrorName is the length of a mirror's name.
	MaxMirrorName = 64
	// MaxMirrorAddresses is the number of a mirror's bootstrap addresses.
	MaxMirrorAddresses = 32
	// MaxMirrorPatterns is the number of a mirror's patterns of topics, and of those of groups.
	MaxMirrorPatterns = 1000
	// MaxMirrorText is the length in bytes of an address, a pattern, the source's cluster id and the text of a halt.
	MaxMirrorText = 512
	// MaxMirrorWriteDenies is the number of Mirror.WriteDenies.
	MaxMirrorWriteDenies = 1000
	// MaxMirrorLagging is the number of MirrorProgress.Lagging.
	MaxMirrorLagging = 1000
)

// Mirror copies topics, group offsets and ACLs of another cluster, its source. The rules X1 to X17 are in internal/remote/mirror/README.md.
type Mirror struct {
	Name string `json:"name"`
	// ID differs from that of every other mirror, also of a deleted one with the same name.
	ID        uuid.UUID `json:"id"`
	CreatedMs int64     `json:"createdMs"`
	// Bootstrap are HOST:PORT addresses of the source.
	Bootstrap []string `json:"bootstrap"`
	// SourceClusterID is pinned (X7). It is empty if the source has none.
	SourceClusterID string `json:"sourceClusterId"`
	// Login is set if each node has a file with the login for the source (X16).
	Login bool `json:"login"`
	// Topics and Groups are patterns; see CheckMirrorPattern. An empty list selects everything.
	Topics []string `json:"topics"`
	Groups []string `json:"groups"`
	// StartMs is the record time, in Unix milliseconds, at which the copy of topics that are not compacted starts; 0 for the beginning.
	StartMs int64 `json:"startMs"`
	// ACLs is set if the mirror was created to copy ACLs; see CopiesACLs.
	ACLs bool `json:"acls"`
	// WriteDenies are the ACLs for which ACL.LocksOutWriters is true that the source had when the mirror was created. Later ones are not
	// copied (X11).
	WriteDenies []ACL `json:"writeDenies"`
	// Accepted are the sorted digests of the differences that an operator has accepted (X23); see Accepts.
	Accepted []string `json:"accepted,omitempty"`
	// CutOverMs is when the first cut-over of one of its topics began, in Unix milliseconds; 0 for never.
	CutOverMs int64 `json:"cutOverMs"`
	// ACLsContinue is set if that cut-over began in MirrorACLVersion or later, so that it did not end the copying of ACLs (X18).
	ACLsContinue bool `json:"aclsContinue,omitempty"`
	// Progress is the last hourly record (X8); see Image.MirrorCaughtUpMs.
	Progress MirrorProgress `json:"progress"`
	// Tier are the patterns of the topics whose copies are tiered (X26). An empty list selects nothing.
	Tier []string `json:"tier,omitempty"`

	hash Hash
}

// MirrorProgress records how far the compacted topics of a mirror were behind (X8). Times are in Unix milliseconds.
type MirrorProgress struct {
	// RecordedMs is the time of the record, 0 if there is none.
	RecordedMs int64 `json:"recordedMs"`
	// CaughtUpMs is a time at which the source had no record that is not committed here by now, for all topics but those in Lagging.
	CaughtUpMs int64 `json:"caughtUpMs"`
	// Lagging are the topics with an earlier time.
	Lagging []LaggingTopic `json:"lagging"`
}

// LaggingTopic is an exception from MirrorProgress.CaughtUpMs.
type LaggingTopic struct {
	TopicID    uuid.UUID `json:"topicId"`
	CaughtUpMs int64     `json:"caughtUpMs"`
}

// CopiesACLs reports whether the mirror may change ACLs, within the limits of X18.
func (m *Mirror) CopiesACLs() bool { return m.ACLs && (m.CutOverMs == 0 || m.ACLsContinue) }

// LocksOutWriters reports whether the ACL is a DENY of Write, or of all operations, for all users on all hosts. Operators add such ACLs
// to the source when they move its clients (X11).
func (a *ACL) LocksOutWriters() bool {
	if a.Host != Wildcard { // the ban of one machine has to hold here too
		return false
	}
	return a.Permission == PermissionDeny && a.Principal == "User:*" && (a.Operation == OpWrite || a.Operation == OpAll)
}

// brokerTopics are the topics in which the brokers of a source keep their own state (X1).
var brokerTopics = []string{OffsetsTopic, TransactionsTopic, ShareStateTopic, MetadataTopic, "__cluster_metadata", "__remote_log_metadata"}

// SelectsTopic reports whether the mirror's patterns select a topic of the source. They never select the brokers' internal topics. See
// also Image.MirrorExcludes.
func (m *Mirror) SelectsTopic(name string) bool {
	return !slices.Contains(brokerTopics, name) && selectedBy(m.Topics, name)
}

// SelectsGroup reports whether the mirror's patterns select a group of the source.
func (m *Mirror) SelectsGroup(id string) bool { return selectedBy(m.Groups, id) }

// TiersTopic reports whether the mirror tiers its copy of a topic, unless that is compacted (X26).
func (m *Mirror) TiersTopic(name string) bool { return len(m.Tier) > 0 && selectedBy(m.Tier, name) }

// selectedBy reports whether the name matches no negated pattern, and one of the others if there are any.
func selectedBy(patterns []string, name string) bool {
	listed, found := false, false
	name = withoutSlashes(name)
	for _, p := range patterns {
		p, negated := strings.CutPrefix(p, "!")
		match := matches(withoutSlashes(p), name)
		if negated && match {
			return false
		}
		listed, found = listed || !negated, found || match
	}
	return found || !listed
}

// withoutSlashes hides slashes from path.Match, whose wildcards do not match them. Group ids may contain them.
func withoutSlashes(s string) string { return strings.ReplaceAll(s, "/", "\x00") }

// CheckMirrorPattern validates a pattern of topics or groups. It is a name with the shell's wildcards *, ? and [a-z]; a backslash quotes
// the next character. A pattern that starts with ! leaves out what the rest matches.
func CheckMirrorPattern(pattern string) error {
	p := strings.TrimPrefix(pattern, "!")
	if p == "" {
		return errors.New("a pattern is empty")
	}
	if err := checkMirrorText("a pattern", pattern); err != nil {
		return err
	}
	if _, err := path.Match(withoutSlashes(p), ""); err != nil {
		return fmt.Errorf("%q is not a valid pattern", pattern)
	}
	return nil
}

// CheckMirrorName validates the name of a mirror, which is also the name of its login file: 1 to 64 characters of a-z, A-Z, 0-9, '.',
// '_' and '-', starting with a letter or digit.
func CheckMirrorName(name string) error {
	if len(name) > MaxMirrorName || CheckTopicName(name) != nil || strings.ContainsAny(name[:1], "._-") {
		return fmt.Errorf("%.80q is not a valid name for a mirror: use 1 to %d letters, digits, '.', '_' and '-', starting with a letter or digit",
			name, MaxMirrorName)
	}
	return nil
}

// Check returns an error unless the cluster can store the mirror's name, source and selection.
func (m *Mirror) Check() error {
	switch {
	case len(m.Bootstrap) == 0 || len(m.Bootstrap) > MaxMirrorAddresses:
		return fmt.Errorf("the source needs 1 to %d addresses, not %d", MaxMirrorAddresses, len(m.Bootstrap))
	case max(len(m.Topics), len(m.Groups), len(m.Tier)) > MaxMirrorPatterns:
		return fmt.Errorf("there are more than %d patterns", MaxMirrorPatterns)
	case len(m.WriteDenies) > MaxMirrorWriteDenies:
		return fmt.Errorf("the source has more than %d ACLs that deny Write to User:*", MaxMirrorWriteDenies)
	case m.StartMs < 0:
		return errors.New("the start is before 1970")
	}
	for _, address := range m.Bootstrap {
		if err := checkMirrorAddress(address); err != nil {
			return err
		}
	}
	for _, p := range slices.Concat(m.Topics, m.Groups, m.Tier) {
		if err := CheckMirrorPattern(p); err != nil {
			return err
		}
	}
	for i := range m.WriteDenies {
		if err := m.WriteDenies[i].Check(); err != nil {
			return fmt.Errorf("an ACL of the source is invalid: %w", err)
		}
	}
	if err := CheckMirrorName(m.Name); err != nil {
		return err
	}
	return checkMirrorText("the source's cluster id", m.SourceClusterID)
}

func checkMirrorAddress(address string) error {
	if err := checkMirrorText("an address", address); err != nil {
		return err
	}
	host, port, err := net.SplitHostPort(address)
	if n, badPort := strconv.ParseUint(port, 10, 16); err != nil || badPort != nil || n == 0 || host == "" {
		return fmt.Errorf("%q is not a HOST:PORT address", address)
	}
	return nil
}

func checkMirrorText(what, text string) error {
	switch {
	case len(text) > MaxMirrorText:
		return fmt.Errorf("%s is longer than %d bytes", what, MaxMirrorText)
	case !utf8.ValidString(text) || strings.ContainsFunc(text, unicode.IsControl):
		return fmt.Errorf("%s is not printable text: %q", what, text)
	}
	return nil
}

// Mirrors returns the mirrors sorted by name. The slice is read-only.
func (im *Image) Mirrors() []*Mirror { return im.mirrors }

// Mirror returns the mirror with the given name, or nil.
func (im *Image) Mirror(name string) *Mirror {
	if i := slices.IndexFunc(im.mirrors, func(m *Mirror) bool { return m.Name == name }); i >= 0 {
		return im.mirrors[i]
	}
	return nil
}

// MirrorByID returns the mirror with the given id, or nil.
func (im *Image) MirrorByID(id uuid.UUID) *Mirror {
	if i := slices.IndexFunc(im.mirrors, func(m *Mirror) bool { return m.ID == id }); i >= 0 {
		return im.mirrors[i]
	}
	return nil
}

// MirrorOf returns the mirror that created a topic; nil for an ordinary topic, and if the mirror was deleted.
func (im *Image) MirrorOf(t *Topic) *Mirror {
	if t.Mirror == nil {
		return nil
	}
	return im.MirrorByID(t.Mirror.MirrorID)
}

// MirrorTopics returns the topics outside the trash that a mirror created, in any state, sorted by name. It visits all topics.
func (im *Image) MirrorTopics(mirror uuid.UUID) iter.Seq[*Topic] {
	return func(yield func(*Topic) bool) {
		for t := range im.ClientTopics() {
			if t.Mirror != nil && t.Mirror.MirrorID == mirror && !yield(t) {
				return
			}
		}
	}
}

// MirrorCaughtUpMs returns the time from which a compacted mirror topic counts as behind if its leader knows no later one (X8), in Unix
// milliseconds: that of the hourly record, or else the creation of the topic.
func (im *Image) MirrorCaughtUpMs(t *Topic) int64 {
	m := im.MirrorOf(t)
	if m == nil {
		return t.CreatedMs
	}
	for _, l := range m.Progress.Lagging {
		if l.TopicID == t.ID {
			return max(l.CaughtUpMs, t.CreatedMs)
		}
	}
	return max(m.Progress.CaughtUpMs, t.CreatedMs)
}
