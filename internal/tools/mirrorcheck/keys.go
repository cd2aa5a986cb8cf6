package mirrorcheck

import (
	"context"
	"hash/maphash"
	"maps"
	"math"
)

// Each cluster compacts by itself, so a record may be missing on one side. That is sound if a later record has its key, or if it is a
// tombstone and the other side has no value for the key either. This file checks that.

// defaultMaxKeys is the number of suspects that a worker holds, in about 40 MiB.
const defaultMaxKeys = 400_000

// keyHash stands for a key. With 128 bits and random seeds, two keys do not collide in practice.
type keyHash [2]uint64

var seeds = [2]maphash.Seed{maphash.MakeSeed(), maphash.MakeSeed()}

func hashOf(key []byte) keyHash {
	return keyHash{maphash.Bytes(seeds[0], key), maphash.Bytes(seeds[1], key)}
}

// suspect is the latest record of a key so far, which one side lacks.
type suspect struct {
	offset    int64
	lacking   side
	tombstone bool
	kept      bool // the lacking side has an earlier value for the key
}

// suspects holds those whose hashes are between low and high. The range shrinks when there are too many, and further walks cover the
// rest. The methods none and clear accept nil, which stands for a partition that is not compacted.
type suspects struct {
	low, high uint64
	limit     int
	keys      map[keyHash]suspect
}

func (s *suspects) none() bool { return s == nil || len(s.keys) == 0 }

// clear records that both sides have a later record with a key.
func (s *suspects) clear(key []byte) {
	if !s.none() && key != nil {
		delete(s.keys, hashOf(key))
	}
}

// add takes a record that one side lacks. Cleaners drop aborted records, and those without a key.
func (s *suspects) add(r *record, lacking side) {
	h := hashOf(r.key)
	if r.fate != visible || r.key == nil || h[0] < s.low || h[0] > s.high {
		return
	}
	s.keys[h] = suspect{offset: r.offset, lacking: lacking, tombstone: r.value == nil}
	for len(s.keys) > s.limit && s.high > s.low {
		s.high = s.low + (s.high-s.low)/2
		maps.DeleteFunc(s.keys, func(h keyHash, _ suspect) bool { return h[0] > s.high })
	}
}

// compareKeys compares the records that both sides have, and each key's latest value.
func (p *partition) compareKeys(ctx context.Context) error {
	keys := &suspects{high: math.MaxUint64, limit: p.maxKeys, keys: map[keyHash]suspect{}}
	var first *difference
	for {
		p.records = 0
		if err := p.walk(ctx, keys); err != nil {
			return err
		}
		p.advance = func(int64, int64) {} // further walks read the same offsets
		d, err := p.judge(ctx, keys)
		if err != nil {
			return err
		}
		if d != nil && (first == nil || d.offset < first.offset) {
			first = d
		}
		if keys.high == math.MaxUint64 {
			break
		}
		width := keys.high - keys.low
		keys.low = keys.high + 1
		keys.high = keys.low + min(width, math.MaxUint64-keys.low)
		clear(keys.keys)
	}
	if first != nil {
		return first
	}
	return nil
}

// judge returns the first suspect that compaction does not explain, or nil.
func (p *partition) judge(ctx context.Context, keys *suspects) (*difference, error) {
	if keys.none() {
		return nil, nil
	}
	for _, s := range []side{source, here} {
		if err := p.search(ctx, s, keys); err != nil {
			return nil, s.wrap(err)
		}
	}
	if err := p.followStarts(ctx); err != nil {
		return nil, err
	}
	var first *difference
	for _, k := range keys.keys {
		if k.offset < p.from || k.tombstone && !k.kept || first != nil && first.offset < k.offset {
			continue
		}
		first = &difference{k.offset, "the latest value of this record's key is missing " + k.lacking.String()}
		switch {
		case k.tombstone:
			first.text = "this record deletes a key, which still has a value " + k.lacking.String()
		case k.lacking == here && p.cutOver >= 0:
			first.text += ", or the key was deleted after the cut-over"
		}
	}
	return first, nil
}

// searchRounds is how often search reads on to the end of a log that grows, and is cleaned, meanwhile.
const searchRounds = 3

// search looks in one log for the keys of the records that it lacks. A later record clears a suspect, wherever it is.
func (p *partition) search(ctx context.Context, s side, keys *suspects) error {
	pos := int64(math.MaxInt64)
	for _, k := range keys.keys {
		if k.lacking == s && k.tombstone {
			pos = min(pos, p.from)
		} else if k.lacking == s { // the walk has seen all that was decided
			pos = min(pos, p.end, p.noted[source].stable, p.noted[here].stable)
		}
	}
	for round := 0; round < searchRounds && pos < math.MaxInt64; round++ {
		now, err := p.logs[s].bounds(ctx)
		if err != nil || now.stable <= pos {
			return err
		}
		now.end = now.stable // cleaners go no further
		for r := (&reader{log: p.logs[s], bounds: now}); ; {
			found, err := r.record(ctx, pos)
			if err != nil {
				return err
			}
			if found == nil {
				break
			}
			keys.see(found, s)
			pos = found.offset + 1
		}
		pos = now.end
	}
	return nil
}

// see takes a record that search has found.
func (s *suspects) see(r *record, in side) {
	h := hashOf(r.key)
	switch k, ok := s.keys[h]; {
	case !ok || k.lacking != in || r.fate != visible || r.key == nil:
	case r.offset > k.offset:
		delete(s.keys, h)
	default:
		k.kept = r.value != nil
		s.keys[h] = k
	}
}
