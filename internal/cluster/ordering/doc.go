// Package ordering keeps the metadata changes of a client connection in the order in which they were sent, while many of them are on their
// way to the controller. It has no I/O, no clock and no locks: package controllerclient drives it. README.md has the rules.
//
// Files: sender.go (the node that has received the changes), gate.go (the controller).
package ordering
