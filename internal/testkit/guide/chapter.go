package guide

import (
	"fmt"
	"os"
	"regexp"
	"strings"
	"testing"
)

// Command is a command of a chapter. Only one in a block has an output.
type Command struct{ Line, Output string }

// Chapter holds the commands that have not been typed yet, in the chapter's order.
type Chapter struct {
	Files map[string]string // the blocks that name a language, by that language

	t    testing.TB
	left []Command
}

var (
	inlineCommand = regexp.MustCompile("`(chronikctl [^`]+)`")
	prompt        = regexp.MustCompile(`\n *\$ `)
)

// Read reads a chapter. A block is a file if it names a language, and must otherwise begin with a prompt.
func Read(t testing.TB, path string) *Chapter {
	t.Helper()
	return parse(t, load(t, path))
}

// Split reads the part of a chapter that has a heading of the second level, and the rest, for two tests.
func Split(t testing.TB, path, heading string) (part, rest *Chapter) {
	t.Helper()
	before, after, found := strings.Cut(load(t, path), "\n## "+heading+"\n")
	if !found {
		t.Fatalf("%s has no part %q", path, heading)
	}
	text, after, _ := strings.Cut(after, "\n## ")
	return parse(t, text), parse(t, before+after)
}

func load(t testing.TB, path string) string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}

func parse(t testing.TB, text string) *Chapter {
	t.Helper()
	c := &Chapter{t: t, Files: map[string]string{}}
	for i, part := range strings.Split(text, "```") {
		if i%2 == 1 {
			c.addBlock(part)
			continue
		}
		for _, found := range inlineCommand.FindAllStringSubmatch(part, -1) {
			c.left = append(c.left, Command{Line: found[1]})
		}
	}
	return c
}

func (c *Chapter) addBlock(block string) {
	c.t.Helper()
	if language, content, _ := strings.Cut(block, "\n"); language != "" {
		if _, ok := c.Files[language]; ok {
			c.t.Fatalf("the chapter has two blocks of %s", language)
		}
		c.Files[language] = content
		return
	}
	commands := prompt.Split(block, -1)
	if commands[0] != "" {
		c.t.Fatalf("a block does not begin with a prompt:\n%s", block)
	}
	for _, command := range commands[1:] {
		line, output, _ := strings.Cut(command, "\n")
		c.left = append(c.left, Command{line, output})
	}
}

// Take returns the next command, which must contain some words.
func (c *Chapter) Take(words string) Command {
	c.t.Helper()
	if len(c.left) == 0 || !strings.Contains(c.left[0].Line, words) {
		c.t.Fatalf("the chapter does not continue with %q, but with %q", words, c.left)
	}
	next := c.left[0]
	c.left = c.left[1:]
	return next
}

// End fails the test if commands are left.
func (c *Chapter) End() {
	c.t.Helper()
	if len(c.left) > 0 {
		c.t.Errorf("commands were not typed: %q", c.left)
	}
}

// Check returns an error unless the command has succeeded, and has shown the chapter's output except for what varying matches.
func (c Command) Check(shown string, code int, varying *regexp.Regexp) error {
	if code != 0 || c.Output != "" && Steady(shown, varying) != Steady(c.Output, varying) {
		return fmt.Errorf("%s exits with %d, and shows\n%s\nThe chapter has\n%s", c.Line, code, shown, c.Output)
	}
	return nil
}

// Steady returns the lines of an output without what varying matches, and without the padding that depends on it.
func Steady(output string, varying *regexp.Regexp) string {
	var lines []string
	for line := range strings.Lines(varying.ReplaceAllString(strings.TrimSpace(output), "N")) {
		lines = append(lines, strings.Join(strings.Fields(line), " "))
	}
	return strings.Join(lines, "\n")
}
