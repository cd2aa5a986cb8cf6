// Package security implements the commands of chronikctl for access: user, acl, quota, client, cert and `cluster security`. The invariants of
// package ctl apply.
//
// Files are named after their command.
package security
