package main

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
)

// transcript holds the lines of each case, by its name.
type transcript map[string][]string

// readTranscript splits a transcript into its blocks.
func readTranscript(path string) (transcript, error) {
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	blocks, name := transcript{}, ""
	for l := range strings.SplitSeq(strings.TrimRight(string(b), "\n"), "\n") {
		if n, ok := strings.CutPrefix(l, "== "); ok {
			if _, twice := blocks[n]; twice {
				return nil, fmt.Errorf("%s: case %s is there twice", path, n)
			}
			name = n
			blocks[name] = []string{}
		} else if name != "" {
			blocks[name] = append(blocks[name], l)
		}
	}
	for n, ls := range blocks {
		for len(ls) > 0 && ls[len(ls)-1] == "" {
			ls = ls[:len(ls)-1]
		}
		blocks[n] = ls
	}
	return blocks, nil
}

// write stores the blocks in the order of their names.
func (t transcript) write(path string) error {
	var blocks []string
	for _, name := range slices.Sorted(maps.Keys(t)) {
		blocks = append(blocks, fmt.Sprintf("== %s\n%s\n", name, strings.Join(t[name], "\n")))
	}
	return os.WriteFile(path, []byte(strings.Join(blocks, "\n")), 0o644)
}

// allowance is a line of an allow file.
type allowance struct {
	reason string
	// inherited: the line is from the file of a smaller cluster, so the case need not differ on this one.
	inherited bool
}

// readAllowed returns the case names that may differ and why, from files separated by commas. The last file is this cluster's own.
func readAllowed(paths string) (map[string]allowance, error) {
	out := map[string]allowance{}
	if paths == "" {
		return out, nil
	}
	files := strings.Split(paths, ",")
	for i, path := range files {
		b, err := os.ReadFile(path)
		if err != nil {
			return nil, err
		}
		for l := range strings.SplitSeq(string(b), "\n") {
			name, why, _ := strings.Cut(l, "#")
			name, why = strings.TrimSpace(name), strings.TrimSpace(why)
			switch _, twice := out[name]; {
			case name == "":
			case why == "":
				return nil, fmt.Errorf("%s: case %s has no reason", path, name)
			case twice:
				return nil, fmt.Errorf("%s: case %s is allowed twice", path, name)
			default:
				out[name] = allowance{reason: why, inherited: i < len(files)-1}
			}
		}
	}
	return out, nil
}
