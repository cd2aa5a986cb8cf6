// Package reconcile decides which topics, partitions, settings and ACLs of a source a mirror creates, changes or skips (X11), and when
// a topic halts because the source has recreated or lost it (X8). It is pure; package mirror reads the source and applies the plan.
//
// Invariants:
//  1. What could not be read changes nothing here. Only a topic that the source calls unknown counts as missing.
//  2. Only topics in the state copying are changed, and only from the source topic with their pinned id.
//  3. A refused setting costs no other one. A topic never falls back to this cluster's retention or cleanup policy.
//  4. Only ACLs that the mirror created are removed, and none is added or removed that matches a moved topic (X18).
//
// Concurrency: a State belongs to one caller.
//
// Files: plan.go (input, output and topics), settings.go, acls.go, access.go (what ACLs allow), report.go.
package reconcile
