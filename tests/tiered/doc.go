// Package tiered reads tiered topics from real nodes whose store is a directory (S12 to S14).
package tiered
