// Package group implements `chronikctl group`. The invariants of package ctl apply.
//
// Files: group.go (list, describe); the others are named after the verb of their command.
package group
