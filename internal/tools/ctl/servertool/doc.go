// Package servertool assembles the command `cluster`, which chronikctl and chronik-server both offer, and lets the server create the first user.
//
// Why it exists: chronik-server imports it instead of package ctl, and so does not link the libraries that decode records.
//
// Files: tool.go.
package servertool
