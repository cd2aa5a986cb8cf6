// Package mirror tests mirrors between clusters of real processes. The rules are in internal/remote/mirror/README.md.
package mirror
