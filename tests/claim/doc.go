// Package claim tests, with real processes and a directory, who owns a store and what the sweep deletes (S6, S9).
package claim
