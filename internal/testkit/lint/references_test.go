package lint

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
)

var (
	fencedCode   = regexp.MustCompile("(?ms)^ *```.*?^ *```")
	inlineCode   = regexp.MustCompile("`[^`]+`")
	markdownLink = regexp.MustCompile(`\]\(([^)\s]+)\)`)
	heading      = regexp.MustCompile(`(?m)^#+ (.*)`)
	notInAnchor  = regexp.MustCompile(`[^\pL\pN _-]`)
	// repositoryPath finds a path from the root of the repository, which may be a pattern.
	repositoryPath = regexp.MustCompile("[`\\s](?:\\./)?((?:\\.ci|bench|cmd|completions|docs|internal|man|scripts|tests)/[\\w./*-]+)")
	// shortPath finds a source file that is named by the end of its path.
	shortPath  = regexp.MustCompile("`(\\w[\\w/-]*\\.(?:go|sh|py))`")
	makeTarget = regexp.MustCompile("(?m)(?:^|[` ])make\\s([a-z][a-z-]*)")
	testName   = regexp.MustCompile(`\b((?:Test|Fuzz|Benchmark)[A-Z]\w*)`)
	// pageInSource finds a page of the manual, and the title of a section if one follows after a comma.
	pageInSource = regexp.MustCompile(`(docs/[\w/-]+\.md)(?:, ([A-Z][A-Za-z ]*))?`)
)

// notSource lists the folders that builds and runs create.
var notSource = []string{".git", ".venv", "bin", "chronik-data", "dist", "tests/cluster/data"}

// tree maps the paths of files and folders to their text, which is empty except for documents and source code.
type tree map[string]string

var readTree = sync.OnceValues(func() (tree, error) {
	root, files := os.DirFS("../../.."), tree{}
	return files, fs.WalkDir(root, ".", func(name string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		files[name] = ""
		if d.IsDir() {
			if slices.Contains(notSource, name) || d.Name() == "node_modules" || d.Name() == "site-packages" {
				return fs.SkipDir
			}
			return nil
		}
		if name == "Makefile" || path.Dir(name) == ".ci" || slices.Contains([]string{".md", ".go", ".sh", ".py", ".toml"}, path.Ext(name)) {
			text, err := fs.ReadFile(root, name)
			files[name] = string(text)
			return err
		}
		return nil
	})
})

func repository(t *testing.T) tree {
	t.Helper()
	files, err := readTree()
	if err != nil {
		t.Fatal(err)
	}
	if files["docs/README.md"] == "" {
		t.Fatal("the manual was not found")
	}
	return files
}

// captures returns the first group of each match.
func captures(expr *regexp.Regexp, text string) []string {
	var all []string
	for _, m := range expr.FindAllStringSubmatch(text, -1) {
		all = append(all, m[1])
	}
	return all
}

// anchor returns the fragment by which GitHub links to a heading.
func anchor(title string) string {
	return strings.ReplaceAll(notInAnchor.ReplaceAllString(strings.ToLower(title), ""), " ", "-")
}

// resolves reports whether the file exists, with the section if one is given.
func (files tree) resolves(name, section string) bool {
	text, ok := files[name]
	if !ok || section == "" {
		return ok
	}
	return slices.ContainsFunc(captures(heading, fencedCode.ReplaceAllString(text, "")), func(title string) bool { return anchor(title) == section })
}

func (files tree) has(match func(name string) bool) bool {
	for name := range files {
		if match(name) {
			return true
		}
	}
	return false
}

// brokenInDocument returns the links, files, make targets and tests that a document names and that do not exist.
func (files tree) brokenInDocument(document string) []string {
	var broken []string
	check := func(expr *regexp.Regexp, text string, exists func(string) bool) {
		broken = append(broken, slices.DeleteFunc(captures(expr, text), exists)...)
	}
	text := files[document]
	prose := fencedCode.ReplaceAllString(text, "")
	code := strings.Join(append(fencedCode.FindAllString(text, -1), inlineCode.FindAllString(prose, -1)...), "\n")
	check(markdownLink, prose, func(link string) bool {
		name, section, _ := strings.Cut(link, "#")
		if name == "" {
			name = path.Base(document)
		}
		return strings.Contains(link, "://") || files.resolves(path.Join(path.Dir(document), name), section)
	})
	check(repositoryPath, text, func(pattern string) bool {
		return strings.HasPrefix(pattern, "tests/cluster/data") || files.has(func(name string) bool {
			ok, err := path.Match(strings.TrimRight(pattern, "./"), name)
			return ok && err == nil
		})
	})
	check(shortPath, prose, func(end string) bool {
		ofKafka := strings.HasPrefix(end, "kafka-")
		return ofKafka || files.has(func(name string) bool { return strings.HasSuffix("/"+name, "/"+end) })
	})
	check(makeTarget, code, func(target string) bool { return strings.Contains(files["Makefile"], "\n"+target+":") })
	check(testName, text, func(test string) bool {
		return files.has(func(name string) bool {
			return strings.HasSuffix(name, "_test.go") && strings.Contains(files[name], "\nfunc "+test+"(")
		})
	})
	return broken
}

// brokenReferences returns a line for each reference that leads nowhere.
func (files tree) brokenReferences() []string {
	var lines []string
	for name, text := range files {
		var broken []string
		if path.Ext(name) == ".md" {
			broken = files.brokenInDocument(name)
		} else {
			for _, m := range pageInSource.FindAllStringSubmatch(text, -1) {
				if !files.resolves(m[1], anchor(m[2])) {
					broken = append(broken, m[0])
				}
			}
		}
		for _, reference := range broken {
			lines = append(lines, fmt.Sprintf("%s names %s, which does not exist", name, reference))
		}
	}
	slices.Sort(lines)
	return lines
}

func TestReferencesResolve(t *testing.T) {
	for _, line := range repository(t).brokenReferences() {
		t.Error(line)
	}
}

func TestBrokenReferencesAreFound(t *testing.T) {
	const page = "docs/" + "a.md" // in two parts, because this file is checked too
	for _, c := range []struct{ file, format, good, bad string }{
		{"README.md", "[x](docs/%s.md)", "a", "b"},
		{"README.md", "[x](" + page + "#%s)", "full-disk", "comment"},
		{"README.md", "# Top\n[x](#%s)", "top", "full-disk"},
		{"cmd/README.md", "[x](%s" + page + ")", "../", ""},
		{"README.md", "```\ncat cmd/%s_test.go\n```", "a", "b"},
		{"README.md", "`%s_test.go`", "a", "b"},
		{"README.md", "`make %s`", "build", "buil"},
		{"README.md", "`Test%s`", "One", "On"},
		{"main.go", `"see docs/%s.md"`, "a", "b"},
		{"main.go", `"see ` + page + `, %s"`, "Full disk", "Damage"},
	} {
		for want, word := range []string{c.good, c.bad} {
			files := tree{page: "# Full disk\n```\n# comment\n```\n", "Makefile": "\nbuild:", "cmd/a_test.go": "\nfunc TestOne(", c.file: fmt.Sprintf(c.format, word)}
			if got := files.brokenReferences(); len(got) != want {
				t.Errorf("%q: found %q, want %d broken references", files[c.file], got, want)
			}
		}
	}
}
