// Package budget limits the memory of the state that clients create on a node: groups, transactional
// ids, fetch sessions and so on. All kinds use this one mechanism, so they share one finding, one set
// of metrics and one alert.
//
// # Invariants
//
//  1. A newcomer is admitted only while its kind has room. Admit never makes anything leave.
//  2. Existing users keep working in a full budget. Their growth may use a further quarter of it.
//  3. What a node has stored, it loads, also above the limit: Charge never refuses.
//  4. Only state that can be rebuilt is evicted. Its owner does that, and calls Evicted.
//
// Sizes are estimates of the live heap, in bytes. A check and the charge after it are separate steps,
// so concurrent callers can exceed a limit by one request each.
//
// # Concurrency
//
// All methods may be called from any goroutine, also under the caller's locks. They do not block on I/O.
//
// Files: budget.go (one kind), growth.go (sharing the quarter), set.go (all kinds of a node),
// owners.go (who uses the most), reserve.go (room for small owners).
package budget
