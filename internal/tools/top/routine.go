package top

import "slices"

// maxRoutineBytes bounds the values of the routine events that are kept in full. The heads of 1,000 partitions take 12 MiB a day.
const maxRoutineBytes = 16 << 20

// routineEvents counts the events of heads, backups and sweeps in the collector's list, and the bytes of their values.
type routineEvents struct{ count, bytes int }

// add counts an event that joins the list, or with a sign of -1 one that leaves it.
func (r *routineEvents) add(e *Event, sign int) {
	if e.Routine() {
		r.count, r.bytes = r.count+sign, r.bytes+sign*len(e.Value)
	}
}

// stripped reports whether only the description of the event is left.
func (e *Event) stripped() bool { return e.Routine() && e.Event == nil }

// strip returns the events with at most half of maxRoutineBytes if they have more than all of it. The oldest routine events keep only their
// descriptions, up to an event with an image, from which the later ones can still be applied.
func (r *routineEvents) strip(events []Event) []Event {
	if r.bytes <= maxRoutineBytes {
		return events
	}
	events = slices.Clone(events) // older snapshots keep their view
	for i := 0; i < len(events) && (r.bytes > maxRoutineBytes/2 || events[i].before == nil); i++ {
		if e := &events[i]; e.Routine() {
			r.bytes -= len(e.Value)
			e.Value, e.Event = nil, nil
		}
	}
	return events
}

// newestNotRoutine returns the last n events that are not routine, oldest first.
func newestNotRoutine(events []Event, n int) []Event {
	var newest []Event
	for i := len(events) - 1; i >= 0 && len(newest) < n; i-- {
		if !events[i].Routine() {
			newest = append(newest, events[i])
		}
	}
	slices.Reverse(newest)
	return newest
}
