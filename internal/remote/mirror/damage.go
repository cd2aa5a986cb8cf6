package mirror

import (
	"fmt"

	"github.com/chronik-io/chronik/internal/meta/metadata"
)

// This file says what a copy lacks because of damage on this cluster's disks (X12, X23).

// openDiscards returns the discarded offsets of a partition that nobody has accepted.
func openDiscards(p *metadata.Partition) int64 {
	if p.Mirror == nil {
		return 0
	}
	return p.Mirror.Loss.OpenDiscards()
}

// discarded is openDiscards for a topic.
func discarded(t *metadata.Topic) (sum int64) {
	for _, p := range t.Partitions {
		sum = sumKnown(sum, openDiscards(p))
	}
	return sum
}

// describeDiscards returns what follows the name of a topic or partition in a sentence.
func describeDiscards(offsets int64) string {
	unit := "offsets"
	if offsets == 1 {
		unit = "offset"
	}
	return fmt.Sprintf("lacks %d %s, discarded as damaged: "+
		"use mirror recopy, or accept the loss with mirror accept", offsets, unit)
}

// acceptedMissing returns how many offsets of the source a topic lacks with an operator's consent.
func acceptedMissing(t *metadata.Topic) int64 {
	sum := t.Mirror.Growth.Accepted
	for _, p := range t.Partitions {
		if p.Mirror != nil {
			sum = sumKnown(sumKnown(sum, p.Mirror.Loss.Accepted), p.Mirror.Loss.AcceptedDiscards)
		}
	}
	return sum
}

// damaged returns in how many partitions of a topic the leaders have last reported damage, and in how many offsets.
func (s *survey) damaged(t *metadata.Topic) (partitions int32, offsets int64) {
	for n := range t.Partitions {
		if d := s.of(t, n).Damage; d != nil {
			partitions++
			offsets = sumKnown(offsets, d.Offsets)
		}
	}
	return partitions, offsets
}

// judgeDamage adds the damage and the discards of a topic, and the first partition that cannot be checked for damage.
func (s *survey) judgeDamage(t *metadata.Topic, obstacles *sentences) {
	if offsets := discarded(t); offsets > 0 {
		obstacles.add("%s %s", t.Name, describeDiscards(offsets))
	}
	unchecked := false
	for n := range t.Partitions {
		switch k := s.of(t, n); {
		case k.Damage != nil:
			obstacles.add("partition %d of %s %s", n, t.Name, k.Damage.Describe())
		case k.reported() && !k.current && !unchecked: // one that has never reported is an obstacle already
			unchecked = true
			obstacles.add("partition %d of %s cannot be checked for damage, because no leader answers", n, t.Name)
		}
	}
}
