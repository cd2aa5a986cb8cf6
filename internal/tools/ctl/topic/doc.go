// Package topic implements `chronikctl topic` and `chronikctl partition`. The invariants of package ctl apply.
//
// Files: disk_limit.go (whether new replicas fit on their disks); the others are named after the noun and the verb of their command.
package topic
