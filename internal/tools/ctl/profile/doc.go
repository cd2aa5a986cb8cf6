// Package profile implements `chronikctl profile`, which edits the saved addresses and settings of clusters. The invariants of package ctl
// apply.
package profile
