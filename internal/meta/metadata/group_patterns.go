package metadata

import (
	"errors"
	"slices"
	"strings"
)

// GroupPatterns select groups by their ids. See CheckMirrorPattern for their form.
type GroupPatterns []string

// Check returns an error if a pattern is invalid, or if all of them only leave groups out.
func (patterns GroupPatterns) Check() error {
	for _, p := range patterns {
		if err := CheckMirrorPattern(p); err != nil {
			return err
		}
	}
	if !slices.ContainsFunc(patterns, func(p string) bool { return !strings.HasPrefix(p, "!") }) {
		return errors.New("no pattern selects a group")
	}
	return nil
}

// Match reports whether the patterns select a group.
func (patterns GroupPatterns) Match(id string) bool { return selectedBy(patterns, id) }
