// Package restore tests `chronikctl backup restore` with real processes and a directory as the store (S17).
package restore
