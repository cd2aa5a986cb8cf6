// Package group implements `chronikctl group`. The invariants of package ctl apply.
//
// Files: group.go (list, describe), group_members.go (the members in describe); the others are named after the verb of their command.
package group
