package health

import (
	"fmt"
	"time"
)

// judgeBehind reports nodes that are connected to their partition leaders but are not catching up.
func (s *Status) judgeBehind(f *Facts) {
	partitions := map[int32][]partitionName{}
	longest := map[int32]int64{}
	for _, leader := range f.ids() {
		info := f.Nodes[leader].Info
		if info == nil {
			continue
		}
		for _, b := range info.Behind {
			partitions[b.NodeID] = append(partitions[b.NodeID], partitionName{name: fmt.Sprintf("%s-%d", b.Topic, b.Partition)})
			longest[b.NodeID] = max(longest[b.NodeID], b.ForMs)
		}
	}
	for _, id := range f.ids() {
		if all := partitions[id]; len(all) > 0 && s.cause(id) == nil {
			since := (time.Duration(longest[id]) * time.Millisecond).Round(time.Second)
			s.addNode(ReplicaBehind, id, fmt.Sprintf("node %d has not been catching up with the leaders of %s for %s: %s", id, Plural(len(all), "partition"), since, some(names(all))))
		}
	}
}
