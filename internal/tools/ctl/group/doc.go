// Package group implements `chronikctl group`. The invariants of package ctl apply.
//
// Files: group.go (list, describe), group_members.go (the members in describe), group_causes.go (why a group lags),
// group_seek_unset.go (partitions without a position in seek); the others are named after the verb of their command.
package group
