// Package fetcher runs the copiers of the mirror partitions that this node leads.
package fetcher
