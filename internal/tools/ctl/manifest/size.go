package manifest

import (
	"bytes"
	"unicode/utf8"
)

const (
	// maxFileBytes bounds a file, and its content with all aliases expanded.
	maxFileBytes = 16 << 20
	// maxNodes bounds the keys, values and list entries in the same way. The YAML library takes
	// about 200 bytes for each, and has no limit. The longest lists of an apply need fewer.
	maxNodes = 2_500_000
	// maxKeys bounds one mapping. No resource has nearly as many settings.
	maxKeys = 1000
)

// checkSize refuses a text that may have more nodes than a limit, without parsing it.
//
// Every node of a YAML document but its root is introduced by punctuation, so counting that gives
// an upper bound. Punctuation in strings and comments counts too: to tell it apart takes a parser.
func (r *reader) checkSize(limit int) {
	nodes, line := 0, 1
	inFlowEntry := false // the entry's colon has been counted with its start
	for i, c := range r.text {
		switch c {
		case '\n':
			line++
		case '[', '{', ',': // at most a mapping with a key and a value, as in [a: b]
			nodes += 3
			inFlowEntry = true
		case ']', '}':
			inFlowEntry = false
		case ':', '?':
			if r.mayBeBlank(i + 1) {
				if !inFlowEntry {
					nodes += 2
				}
				inFlowEntry = false
			}
		case '-':
			if r.mayBeBlank(i + 1) {
				nodes++
			}
		case '&': // the library keeps a table of anchors
			nodes++
		case '#': // and a list of comments
			if i == 0 || r.text[i-1] != '#' {
				nodes += 4
			}
		case '%': // the prefix of the directive would be copied to every node with its tag
			mayBeginLine := i == 0 || r.text[i-1] < ' ' || r.text[i-1] >= utf8.RuneSelf
			if mayBeginLine && bytes.HasPrefix(r.text[i:], []byte("%TAG")) && r.mayBeBlank(i+len("%TAG")) {
				r.fail(line, "the directive %%TAG is not supported")
				return
			}
		}
		if nodes > limit {
			r.fail(line, "the file has too many keys, values and comments for one apply; apply it in parts")
			return
		}
	}
}

// mayBeBlank reports whether a position can be the end, a space or a line break, also of Unicode.
func (r *reader) mayBeBlank(i int) bool {
	return i >= len(r.text) || r.text[i] <= ' ' || r.text[i] >= utf8.RuneSelf
}
