// Package reconciler reads the topics, settings and ACLs of a mirror's source, and has the controller apply the plan of package
// reconcile (X11).
//
// Invariants:
//  1. A mirrored topic that the listing lacks is asked for by name, which tells a missing right from a missing topic.
//  2. Settings are used only if the topic had the same id before and after they were read.
//  3. A pass can be repeated or interrupted at any point. What the controller refuses is reported, and does not stop the rest.
//
// Concurrency: a Reconciler is safe for concurrent use, and runs one pass at a time.
//
// Files: reconciler.go (a pass), read.go.
package reconciler
