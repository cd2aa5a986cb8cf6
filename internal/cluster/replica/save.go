package replica

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/storage/partition"
)

// savePeriod is how often the high watermarks of partitions below their minimum ISR are saved.
const savePeriod = time.Second

// runSaves saves high watermarks periodically.
func (s *Set) runSaves(ctx context.Context) { every(ctx, savePeriod, s.saveHighWatermarks) }

// saveHighWatermarks saves the high watermarks of the partitions that this node leads with too few in-sync replicas. After a restart
// they could not advance, and consumers would not get records that they had been able to read before.
func (s *Set) saveHighWatermarks() {
	var logs []*partition.Log
	for _, r := range s.All() {
		if r.leads.Load() && !r.enoughISR() {
			logs = append(logs, r.log)
		}
	}
	if err := s.o.Store.SaveHighWatermarks(logs); err != nil {
		s.log.Debug("high watermarks not saved yet", "error", err)
	}
}
