package metadata

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"unicode/utf8"
)

// minISRConfig is the setting whose change clears the ELR; see ConfigChanged.
const minISRConfig = "min.insync.replicas"

func (e *ClusterFounded) apply(b *Batch) error {
	if b.next.cluster.ID != "" {
		return fmt.Errorf("the cluster is already founded as %q", b.next.cluster.ID)
	}
	if e.ClusterID == "" || !utf8.ValidString(e.ClusterID) {
		return errors.New("no cluster id")
	}
	for k := range e.Features {
		if !utf8.ValidString(k) {
			return fmt.Errorf("feature %q is not UTF-8", k)
		}
	}
	if err := errors.Join(checkVersion(e.MetadataVersion), checkVoters(e.Founders)); err != nil {
		return err
	}
	c := &Cluster{ID: e.ClusterID, FoundedMs: e.TimestampMs, MetadataVersion: e.MetadataVersion,
		Features: maps.Clone(e.Features), Founders: sortVoters(e.Founders)}
	c.hash = c.entity().hash()
	b.exchange(b.next.cluster.hash, c.hash)
	b.next.cluster, b.cluster = c, true
	return nil
}

func checkVoters(voters []Voter) error {
	if len(voters) == 0 {
		return errors.New("no members")
	}
	for i, v := range voters {
		if v.NodeID < 0 || v.DiskID.IsZero() {
			return fmt.Errorf("member %d has no id or no disk id", v.NodeID)
		}
		if slices.ContainsFunc(voters[:i], func(o Voter) bool { return o.NodeID == v.NodeID || o.DiskID == v.DiskID }) {
			return fmt.Errorf("duplicate member %d", v.NodeID)
		}
	}
	return nil
}

func (e *VotersChanged) apply(b *Batch) error {
	if err := checkVoters(e.Voters); err != nil {
		return err
	}
	old := b.next.voters
	came, went := 0, len(old.Voters)
	for _, v := range e.Voters {
		if slices.Contains(old.Voters, v) {
			went--
		} else {
			came++
		}
	}
	if len(old.Voters) > 0 && came+went > 1 {
		return fmt.Errorf("%d members added and %d removed; change one at a time", came, went)
	}
	cur := &voterSet{Voters: sortVoters(e.Voters)}
	cur.hash = cur.entity().hash()
	b.exchange(old.hash, cur.hash)
	b.next.voters, b.voters = cur, true
	return nil
}

// since returns the first metadata.version with the type of resource.
func (e *ConfigChanged) since() int32 {
	if e.Resource == ResourceQuota {
		return QuotaVersion
	}
	return 0
}

func (e *ConfigChanged) apply(b *Batch) error {
	switch e.Resource {
	case ResourceTopic:
		if _, ok := b.topics.get([]byte(e.Name)); !ok {
			return errors.New("no such topic")
		}
	case ResourceBroker, ResourceGroup, ResourceClientMetrics:
		if !utf8.ValidString(e.Name) {
			return errors.New("the name is not UTF-8")
		}
	case ResourceQuota:
		if _, err := ParseQuotaEntity(e.Name); err != nil {
			return err
		}
	default:
		return fmt.Errorf("unknown resource type %q", e.Resource)
	}
	if err := checkStrings(e.Set); err != nil {
		return err
	}
	r := Resource{e.Resource, e.Name}
	next := maps.Clone(b.config(r))
	if next == nil {
		next = make(map[string]string, len(e.Set))
	}
	for _, k := range e.Remove {
		if _, both := e.Set[k]; both {
			return fmt.Errorf("setting %q is both set and removed", k)
		}
		delete(next, k)
	}
	maps.Copy(next, e.Set)
	if old := b.config(r); old[minISRConfig] != next[minISRConfig] {
		if err := b.clearELR(r); err != nil {
			return err
		}
	}
	b.setConfig(r, next)
	return nil
}

// KeepsELR reports whether min.insync.replicas may change while a partition of the topic has an empty ISR: the trash must not prevent that. The
// partition keeps its ELR, which stays true because nothing is acknowledged before the next election. Earlier builds refuse the event.
func (t *Topic) KeepsELR(c *Cluster) bool {
	return t.InTrash() && c.MetadataVersion >= EffectiveSettingsVersion
}

// clearELR empties the ELR of the partitions that take min.insync.replicas from the resource.
func (b *Batch) clearELR(r Resource) error {
	var touched []partitionID
	visit := func(t *Topic) error {
		for n, p := range t.Partitions {
			if len(p.ISR) == 0 && t.KeepsELR(b.next.Cluster()) {
				continue
			}
			if len(p.ISR) == 0 {
				return fmt.Errorf("%s cannot change while the ISR of %s-%d is empty", minISRConfig, t.Name, n)
			}
			if len(p.ELR) > 0 {
				touched = append(touched, partitionID{t.ID, int32(n)})
			}
		}
		return nil
	}
	switch r.Type {
	case ResourceTopic:
		t, _ := b.topics.get([]byte(r.Name))
		if err := visit(t); err != nil {
			return err
		}
	case ResourceBroker:
		for t := range walkFrom[*Topic](b.topics.root(), nil) {
			if _, own := b.config(Resource{ResourceTopic, t.Name})[minISRConfig]; own {
				continue
			}
			if err := visit(t); err != nil {
				return err
			}
		}
	}
	for _, id := range touched {
		t := b.topicByID(id.topic)
		p := t.Partitions[id.partition].clone()
		p.ELR = nil
		p.PartitionEpoch++
		b.setPartition(t, id.partition, p)
	}
	return nil
}
