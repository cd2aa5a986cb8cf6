package fetcher

import (
	"errors"
	"math"

	"github.com/chronik-io/chronik/internal/config"
)

const (
	// leastUnstored is the lowest limit of what a tiered copy has not uploaded. A smaller local retention would cost a head for each fetch.
	leastUnstored = 4 << 20
	// measureEvery is how many bytes are copied between two measurements of that.
	measureEvery = 1 << 20
)

var errUnstored = errors.New("the copy waits for uploads to the store; if this lasts, see chronikctl store status")

// awaitsStore reports whether a partition that its mirror has tiered must not fetch, because more than its local retention is not in the
// store (X26). From half of that on, it asks for an upload. Records above the last stable offset do not count: they cannot be uploaded
// before more is fetched. copied is the copier's count of bytes. mu is held.
func (p *part) awaitsStore(copied int64) bool {
	if copied < p.measureAt {
		return false
	}
	limit := p.unstoredLimit()
	if limit < 0 {
		p.measureAt = copied + measureEvery
		return false
	}
	log, from := p.r.Log(), p.r.Log().Start()
	if h := p.r.Head(); h != nil {
		from = max(from, h.End)
	}
	unstored := log.SizeFrom(from, math.MaxInt64) - log.SizeFrom(max(from, log.StableOffset()), math.MaxInt64)
	if unstored > limit/2 && p.f.o.Upload != nil {
		p.f.o.Upload(p.id)
	}
	if unstored > limit {
		return true
	}
	p.measureAt = copied + measureEvery
	return false
}

// unstoredLimit returns how many bytes may wait for their upload, or -1 for any number.
func (p *part) unstoredLimit() int64 {
	im := p.f.o.Image()
	t := im.ClientTopicByID(p.id.Topic)
	if t == nil {
		return -1
	}
	if m := im.MirrorOf(t); m == nil || !m.TiersTopic(t.Name) {
		return -1
	}
	policy := im.StorePolicy(t, config.Layers{}) // a copy has its own retention
	if !policy.Tiered || policy.Frozen || policy.LocalRetentionBytes < 0 {
		return -1
	}
	return max(policy.LocalRetentionBytes, leastUnstored)
}
