package reconcile

import (
	"strings"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/shellword"
)

// MaxListed is how many topics, how many settings and how many ACLs a Report names.
const MaxListed = 1000

// AllSettings is the Setting of a Skip for a topic whose settings cannot follow the source's at all.
const AllSettings = "*"

// Skip is a topic, or one of its settings, that is not copied.
type Skip struct {
	Topic   string
	Setting string // empty if the whole topic is skipped
	Reason  string
}

// Report lists what is not copied. Its texts are printable.
type Report struct {
	Topics, Settings []Skip
	// ACLs are sentences about the differences.
	ACLs []string
	// Unlisted counts the entries that are left out above.
	Unlisted int
	// Access has the differences of X19: those that are accepted, and up to MaxListed others.
	Access []Difference
	// WithoutACL are the mirror's topics, sorted, that have no ACL on a source with an authorizer (X20).
	WithoutACL []string
}

// Difference is an ACL that would have to be added here, or removed, for the access to equal the source's (X19).
type Difference struct {
	metadata.ACL
	Remove bool
	// ByHand is set if no mirror has created the ACL to remove.
	ByHand bool
	// Text describes it, and identifies it for Mirror.Accepts.
	Text string
}

// Skip adds a topic or a setting.
func (r *Report) Skip(topic, setting, reason string) {
	list := &r.Settings
	if setting == "" {
		list = &r.Topics
	}
	if len(*list) == MaxListed {
		r.Unlisted++
		return
	}
	*list = append(*list, Skip{printable(topic), printable(setting), printable(reason)})
}

func (r *Report) skipSettings(topic string, skipped []Skip) {
	for _, s := range skipped {
		r.Skip(topic, s.Setting, s.Reason)
	}
}

// SkipACL adds an ACL of the source that is not copied.
func (r *Report) SkipACL(a metadata.ACL, reason string) {
	r.differ("only on the source: " + Describe(a) + " (" + printable(reason) + ")")
}

func (r *Report) differ(sentence string) {
	if len(r.ACLs) == MaxListed {
		r.Unlisted++
		return
	}
	r.ACLs = append(r.ACLs, sentence)
}

// printable bounds text from the source, and replaces its control characters.
func printable(text string) string {
	if len(text) > metadata.MaxMirrorText {
		text = text[:metadata.MaxMirrorText] + "..."
	}
	return strings.Map(func(r rune) rune {
		if shellword.Control(r) {
			return '·'
		}
		return r
	}, text)
}
