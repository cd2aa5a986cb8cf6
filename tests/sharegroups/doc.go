// Package sharegroups tests the membership and the offsets of share groups on a cluster of real processes, also with a node down.
package sharegroups
