package fetcher

import (
	"slices"

	"github.com/chronik-io/chronik/internal/remote/mirror/copier"
	"github.com/chronik-io/chronik/internal/remote/mirror/source"
)

const (
	// A response has between these sizes, depending on how many brokers share the memory.
	leastResponseBytes = 64 << 10
	mostResponseBytes  = 8 << 20
	// partitionBytes is what a partition asks for in one fetch. One that lacks more has a backlog.
	partitionBytes = 1 << 20
	// starvedAfter is the number of empty answers after which a partition that lacks records is fetched alone. A broker sends a batch that
	// exceeds the limits only if it is the first of the response.
	starvedAfter = 8
)

// demand is what a partition's earlier responses say about its next one.
type demand struct {
	batchBytes int // of the first batch of the last response with records
	starved    int // answers without records although the source has some
	withheld   int // the same, for fetches of this partition alone
}

// bytesPerOffset estimates the size of the records that a copier lacks.
func bytesPerOffset(s *copier.Status) int64 {
	if s.Records == 0 {
		return 1 << 10
	}
	return max(s.Bytes/s.Records, 1)
}

// hasBacklog reports whether a partition that fetches at offset needs more than one fetch to catch up.
func hasBacklog(s *copier.Status, offset int64) bool {
	return s.SourceEnd-offset > partitionBytes/bytesPerOffset(s)
}

// asked is a request of a partition's copier.
type asked struct {
	*part
	copier  *copier.Copier
	ref     source.Ref
	request copier.Request
	demand  demand
	backlog bool
}

// planner chooses the partitions of a broker's fetches.
type planner struct {
	fetches   int // so far
	turn      int // of the partitions with a backlog
	lastAlone int // the last fetch for a starved partition
}

// plan returns the partitions of the next fetch in their order, with their sizes. Those that follow come first, and those with a backlog take
// turns in three quarters of the response. It reorders wanted.
func (pl *planner) plan(wanted []asked, responseBytes int) ([]asked, []source.FetchPartition) {
	pl.fetches++
	var following, backlog []asked
	for _, a := range wanted {
		switch {
		case a.demand.starved >= starvedAfter && pl.fetches-pl.lastAlone > starvedAfter:
			pl.lastAlone = pl.fetches
			return []asked{a}, []source.FetchPartition{a.fetch(responseBytes, responseBytes)}
		case a.backlog:
			backlog = append(backlog, a)
		default:
			following = append(following, a)
		}
	}
	room := responseBytes / 4 * 3
	turns := min(len(backlog), max(room/partitionBytes, 1))
	chosen := slices.Concat(rotated(following, pl.fetches), rotated(backlog, pl.turn)[:turns])
	pl.turn += turns
	partitions := make([]source.FetchPartition, len(chosen))
	for i, a := range chosen {
		share := partitionBytes
		if a.backlog {
			share = room / turns
		}
		partitions[i] = a.fetch(share, responseBytes)
	}
	return chosen, partitions
}

func rotated(all []asked, by int) []asked {
	if len(all) == 0 {
		return nil
	}
	by %= len(all)
	return slices.Concat(all[by:], all[:by])
}

// fetch returns the partition's part of a fetch. It asks for more than its share if its batches are larger, or may be.
func (a *asked) fetch(share, responseBytes int) source.FetchPartition {
	size := min(max(share, a.demand.batchBytes, a.request.MinBytes), responseBytes) << min(a.demand.starved, 3)
	return source.FetchPartition{Ref: a.ref, LeaderEpoch: a.request.LeaderEpoch, Offset: a.request.Offset, MaxBytes: int32(min(size, responseBytes))}
}
