// Package backup tests `chronikctl backup now`, `list`, `keep` and `verify`, and scheduled backups, against real processes (S16).
package backup
