// Package top implements chronik-top, a live view of a cluster in the terminal.
//
// All changes to a cluster go through its metadata log. Watching it live, with the effect of each entry and the state of the cluster at
// that entry, explains an incident faster than log files. Every screen therefore shows the state built from the log, plus sampled gauges.
//
// Invariants:
//  1. Update and View do no I/O and read no clock. They use only the model and one immutable Snapshot, which contains its time.
//  2. The collector emits at most ten snapshots per second. Its memory is bounded, and the number of dropped events is shown.
//  3. The image is built with the server's own Apply, from a recent stored image on. The cluster can be shown as of any retained event.
//  4. Live and replay feed the same inputs to the same collector, so a recording reproduces what was on the screen.
//  5. Colour is never the only indication of a state: there is always a symbol and a word. All themes and --ascii show the same words.
//  6. View returns at most height lines of at most width columns, whatever the size.
//  7. The program is read-only. `!` shows the chronikctl command for the selection.
//  8. Records and clients are read only while they are on the screen. They go straight to the model, never to the collector or a recording.
//
// Concurrency: the goroutines of live.go, live_log.go, live_groups.go and latency.go send inputs to one channel with 64 slots, and wait if it is full. The collector's goroutine owns
// all state and emits snapshots. Bubbletea's goroutine owns the model, and tells the goroutine of live_records.go which topic to read,
// and that of view_clients.go which clients.
//
// Files: input.go (the inputs), live.go, live_log.go and live_groups.go (read a cluster), replay.go (recordings), collector.go (from inputs to snapshots),
// groups.go (lag and rates of groups over time), forecast.go (when a group will have caught up), latency.go, records.go, records_decode.go, snapshot.go, routine.go (events of the store), past.go (the cluster as of an event),
// activity.go (groups and latencies as of a time), model.go, list.go (tables with a selected row),
// topics.go (rows of topics and partitions), trail.go (from screen to screen), keys.go, filter.go, theme.go, layout.go, view.go, a view_*.go
// for each screen, once.go, command.go.
package top
