// Package guide types the commands of a chapter of the manual, and compares the terminal with what the chapter shows.
//
// Concurrency: a Chapter belongs to the goroutine of its test.
//
// Files: chapter.go (reading and comparing), terminal.go (typing).
package guide
