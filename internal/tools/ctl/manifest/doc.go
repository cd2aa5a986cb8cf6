// Package manifest implements `chronikctl export` and `chronikctl apply`, which keep topics, settings, ACLs and quotas in a YAML file. The
// controller compares the file with the metadata; this package reads, writes and shows. The invariants of package ctl apply, and:
//  1. Equal clusters give equal files. What an export leaves out is named in the file, or is an error.
//  2. Values are taken as written: YAML's types do not apply, so no, 007 and null are names.
//  3. An error about an entry of the file names its line, also if the controller has found it.
//  4. The topics of an export delete the same records on every cluster to which it is applied, and it matches the cluster that it came from.
//
// Files: export.go, apply.go, file.go (reads a file: its keys, then its encoding and syntax), size.go (bounds it before parsing),
// defaults.go (the retention and compaction that topics inherit).
package manifest
