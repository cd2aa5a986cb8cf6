package reconcile

import (
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/uuid"
)

// MissingMs is how long the source must lack a topic before it halts (X8).
const MissingMs = 60_000

// Snapshot is what was read from the source.
type Snapshot struct {
	// Topics are sorted by name. A topic that is not among them was not asked for, and is left alone.
	Topics []Topic
	// ACLs is nil if they were not listed completely.
	ACLs *ACLs
}

// Topic is a topic of the source.
type Topic struct {
	Name string
	// Missing says that the source, asked for this name, does not know it. Err is any other reason why it could not be read.
	Missing bool
	Err     error
	// The other fields are set if the topic was described, which it may be despite an error with its settings.
	ID     uuid.UUID
	Epochs []int32 // the leader epoch of each partition
	// Values are the effective settings, and Chosen has the names of those that are not Kafka's defaults.
	Values map[string]string
	Chosen map[string]bool
}

// Plan is what to do, in the order of its fields: ACLs must protect a topic from its start.
type Plan struct {
	AddACLs, RemoveACLs []metadata.ACL
	Halts               []Halt
	Settings            []SettingsChange
	Partitions          []PartitionsChange
	Create              []NewTopic
	Report              Report
}

// Halt halts all partitions of a topic.
type Halt struct {
	Topic *metadata.Topic
	Code  metadata.HaltCode
	Text  string
}

// SettingsChange changes the copied settings of a topic.
type SettingsChange struct {
	Topic  *metadata.Topic
	Values map[string]string
}

// PartitionsChange adds partitions. Epochs has the source's leader epochs of all partitions.
type PartitionsChange struct {
	Topic  *metadata.Topic
	Epochs []int32
}

// NewTopic is a topic to create.
type NewTopic struct {
	Name     string
	SourceID uuid.UUID
	Epochs   []int32
	Values   map[string]string
}

// State is what the plans of one mirror remember. The zero value is ready for use, and losing it only delays a halt or a finding.
type State struct {
	access         []Difference        // of the last complete listing of ACLs
	missingSinceMs map[uuid.UUID]int64 // by the id here; only the topics that the last snapshot lacked
}

// Unreachable records that the source could not be read. The minute of X8 starts again.
func (s *State) Unreachable() { s.missingSinceMs = nil }

// Wanted reports whether Plan uses a topic of the source, and so needs its settings.
func Wanted(im *metadata.Image, m *metadata.Mirror, name string) bool {
	if t := im.Topic(name); t != nil {
		return owns(m, t) && t.MirrorState() == metadata.MirrorCopying
	}
	return m.SelectsTopic(name) && !im.MirrorExcludes(m.ID, name) && metadata.CheckTopicName(name) == nil
}

// Copies reports whether a mirror has topics before their cut-over, or has had no cut-over yet.
func Copies(im *metadata.Image, m *metadata.Mirror) bool {
	for t := range im.MirrorTopics(m.ID) {
		if t.HasSourceName() && t.AwaitsCutOver() {
			return true
		}
	}
	return m.CutOverMs == 0
}

func owns(m *metadata.Mirror, t *metadata.Topic) bool {
	return t.HasSourceName() && t.Mirror.MirrorID == m.ID
}

// Plan compares a snapshot with this cluster. nowMs may have any origin.
func (s *State) Plan(nowMs int64, im *metadata.Image, m *metadata.Mirror, source Snapshot) Plan {
	var p Plan
	missingSinceMs := map[uuid.UUID]int64{}
	for _, from := range source.Topics {
		here := im.Topic(from.Name)
		switch {
		case !m.SelectsTopic(from.Name), here == nil && (from.Missing || im.MirrorExcludes(m.ID, from.Name)):
		case here == nil:
			p.create(from)
		case !owns(m, here):
			if !from.Missing && !im.MirrorExcludes(m.ID, from.Name) {
				p.Report.Skip(from.Name, "", "a topic with this name exists here")
			}
		case here.MirrorState() != metadata.MirrorCopying:
		case from.Missing:
			since, known := s.missingSinceMs[here.ID]
			if !known {
				since = nowMs
			}
			if missingSinceMs[here.ID] = since; nowMs-since >= MissingMs {
				p.halt(here, metadata.HaltMissing, "the source has lacked the topic for a minute")
			}
		default:
			p.follow(im, here, from)
		}
	}
	s.missingSinceMs = missingSinceMs
	if m.ACLs && source.ACLs != nil {
		p.planACLs(im, m, source.ACLs)
	}
	if source.ACLs != nil && source.ACLs.Authorizer {
		s.access = p.Report.Access
	} else if Copies(im, m) {
		p.Report.Access = s.access // a failed listing corrects nothing
	}
	return p
}

func (p *Plan) create(from Topic) {
	if metadata.CheckTopicName(from.Name) != nil {
		p.Report.Skip(fmt.Sprintf("%.100q", from.Name), "", "this is not a valid name for a topic")
		return
	}
	if from.Err != nil {
		p.Report.Skip(from.Name, "", from.Err.Error())
		return
	}
	values, skipped, err := Settings(from.Values, from.Chosen)
	if err != nil {
		p.Report.Skip(from.Name, "", err.Error())
		return
	}
	p.Report.skipSettings(from.Name, skipped)
	p.Create = append(p.Create, NewTopic{Name: from.Name, SourceID: from.ID, Epochs: from.Epochs, Values: values})
}

// follow plans the changes of a topic that is being copied.
func (p *Plan) follow(im *metadata.Image, here *metadata.Topic, from Topic) {
	if pinned := here.Mirror.SourceID; !pinned.IsZero() && !from.ID.IsZero() && from.ID != pinned {
		p.halt(here, metadata.HaltRecreated, fmt.Sprintf("the source has recreated the topic: its id is %s instead of %s", from.ID, pinned))
		return
	}
	if slices.ContainsFunc(here.Partitions, doubtsIdentity) { // without ids, only a halt shows that it is another topic
		return
	}
	if len(from.Epochs) > len(here.Partitions) {
		p.Partitions = append(p.Partitions, PartitionsChange{here, from.Epochs})
	}
	if from.Err != nil {
		p.Report.Skip(from.Name, AllSettings, from.Err.Error())
		return
	}
	if len(from.Epochs) < len(here.Partitions) { // the broker lags, or it is another topic; the leaders find out which
		p.Report.Skip(from.Name, AllSettings, fmt.Sprintf("the source has only %d of the %d partitions", len(from.Epochs), len(here.Partitions)))
		return
	}
	values, skipped, err := Settings(from.Values, from.Chosen)
	if err != nil {
		p.Report.Skip(from.Name, AllSettings, err.Error())
		return
	}
	p.Report.skipSettings(from.Name, skipped)
	if !stored(values, im.Config(metadata.ResourceTopic, here.Name)) {
		p.Settings = append(p.Settings, SettingsChange{here, values})
	}
}

// doubtsIdentity reports whether a partition has halted because the source's topic may be another one now.
func doubtsIdentity(p *metadata.Partition) bool {
	h := p.Halt()
	return h != nil && slices.Contains([]metadata.HaltCode{metadata.HaltRecreated, metadata.HaltMissing, metadata.HaltDiffers, metadata.HaltShorter}, h.Code)
}

func (p *Plan) halt(t *metadata.Topic, code metadata.HaltCode, text string) {
	if slices.ContainsFunc(t.Partitions, func(p *metadata.Partition) bool { return p.Halt() == nil }) {
		p.Halts = append(p.Halts, Halt{t, code, text})
	}
}
