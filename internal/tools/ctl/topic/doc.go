// Package topic implements `chronikctl topic` and `chronikctl partition`. The invariants of package ctl apply.
//
// Files: disk_limit.go (whether new replicas fit on their disks), leaderless.go, sort.go (--sort), topic_final.go (why a deletion cannot be undone); the
// others are named after the noun and the verb of their command.
// topic_mirror.go finds read-only mirror topics, and topic_tiered.go tiered ones.
package topic
