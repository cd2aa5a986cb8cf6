package mutation

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
)

// patch is one mutation: a file in testdata/mutations.
type patch struct {
	name  string // of the file, without .patch
	path  string
	hunks []hunk
}

// hunk replaces consecutive lines of one declaration.
type hunk struct {
	line     int    // of the header in the patch
	decl     string // "Type.method", "function" or "type Type"
	old, new []string
}

var (
	funcHeader = regexp.MustCompile(`^func\s+(?:\(\s*(?:\w+\s+)?\*?(\w+)[^)]*\)\s*)?(\w+)`)
	typeHeader = regexp.MustCompile(`^type\s+(\w+)`)
)

// readPatches reads the mutations in dir.
func readPatches(dir string) ([]patch, error) {
	paths, err := filepath.Glob(filepath.Join(dir, "*.patch"))
	if err != nil {
		return nil, err
	}
	if len(paths) == 0 {
		return nil, fmt.Errorf("cannot find mutations: no *.patch in %s", dir)
	}
	patches := make([]patch, len(paths))
	for i, path := range paths {
		text, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		if patches[i], err = parsePatch(path, string(text)); err != nil {
			return nil, err
		}
	}
	return patches, nil
}

// parsePatch reads a patch in the format of `git diff`, of which line numbers and file names are ignored: the declaration named behind @@
// and the lines themselves say where a hunk belongs.
func parsePatch(path, text string) (patch, error) {
	p := patch{name: strings.TrimSuffix(filepath.Base(path), ".patch"), path: path}
	inHunk, described := false, false
	for i, line := range strings.Split(strings.TrimRight(text, "\n"), "\n") {
		switch {
		case strings.HasPrefix(line, "@@"):
			header := strings.TrimSpace(line[strings.LastIndex(line, "@@")+2:])
			h := hunk{line: i + 1}
			if m := funcHeader.FindStringSubmatch(header); m != nil {
				h.decl = strings.TrimPrefix(m[1]+"."+m[2], ".")
			} else if m := typeHeader.FindStringSubmatch(header); m != nil {
				h.decl = "type " + m[1]
			} else {
				return p, fmt.Errorf("%s:%d: no function or type behind @@", path, i+1)
			}
			p.hunks = append(p.hunks, h)
			inHunk = true
		case strings.HasPrefix(line, "diff "):
			inHunk = false
		case !inHunk:
			described = described || len(p.hunks) == 0 && strings.TrimSpace(line) != ""
		default:
			h := &p.hunks[len(p.hunks)-1]
			if err := h.add(line); err != nil {
				return p, fmt.Errorf("%s:%d: %w", path, i+1, err)
			}
		}
	}
	if len(p.hunks) == 0 || !described {
		return p, fmt.Errorf("%s: a mutation is a sentence that says what is wrong, and at least one hunk", path)
	}
	for _, h := range p.hunks {
		if len(h.old) == 0 {
			return p, fmt.Errorf("%s:%d: the hunk has no line that says where it belongs; add context with git diff -U1", path, h.line)
		}
	}
	return p, nil
}

// add appends one line of a hunk.
func (h *hunk) add(line string) error {
	switch {
	case line == "":
	case line[0] == ' ':
		h.old, h.new = append(h.old, line[1:]), append(h.new, line[1:])
	case line[0] == '-':
		h.old = append(h.old, line[1:])
	case line[0] == '+':
		h.new = append(h.new, line[1:])
	case line[0] == '\\': // no newline at the end of the file
	default:
		return fmt.Errorf("a line of a hunk begins with a space, - or +: %q", line)
	}
	return nil
}

// apply replaces the hunk's lines in the text of a declaration. They must occur exactly once; indentation does not count.
func (h *hunk) apply(text string) (string, error) {
	lines := strings.Split(text, "\n")
	at, found := 0, 0
	for i := 0; i+len(h.old) <= len(lines); i++ {
		if equalLines(lines[i:i+len(h.old)], h.old) {
			at = i
			found++
		}
	}
	if found != 1 {
		return "", fmt.Errorf("these lines occur %d times in %s instead of once:\n%s", found, h.decl, strings.Join(h.old, "\n"))
	}
	out := append([]string(nil), lines[:at]...)
	out = append(out, h.new...)
	return strings.Join(append(out, lines[at+len(h.old):]...), "\n"), nil
}

func equalLines(a, b []string) bool {
	for i := range a {
		if strings.TrimSpace(a[i]) != strings.TrimSpace(b[i]) {
			return false
		}
	}
	return true
}
