package lint

import (
	"go/scanner"
	"go/token"
	"io/fs"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

var (
	// citation finds the number of a rule in a comment or a string: R4, I12.
	citation = regexp.MustCompile(`\b[A-Z][0-9]{1,2}\b`)
	// definition finds a rule at the start of a line in a README, be it a paragraph, an item of a list or a row of a table.
	definition = regexp.MustCompile(`(?m)^(?:[-*] |\| ?)?\**([A-Z][0-9]{1,2})\b`)
	// notRules look like numbers of rules, and are something else.
	notRules = map[string]bool{"P50": true, "P99": true, "U1": true, "Z0": true}
)

// rules returns the README that defines each rule.
func rules(t *testing.T) map[string]string {
	t.Helper()
	found := map[string]string{}
	err := filepath.WalkDir("../../..", func(path string, d fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		if d.IsDir() && strings.HasPrefix(d.Name(), ".") && d.Name() != ".." {
			return filepath.SkipDir
		}
		if d.Name() != "README.md" {
			return nil
		}
		text, err := os.ReadFile(path)
		if err != nil {
			return err
		}
		for _, m := range definition.FindAllStringSubmatch(string(text), -1) {
			if found[m[1]] != "" {
				t.Errorf("%s is defined in %s and in %s", m[1], found[m[1]], path)
			}
			found[m[1]] = path
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

// TestCitedRulesExist checks that a reader finds the text of every rule that a comment or a message cites.
func TestCitedRulesExist(t *testing.T) {
	defined := rules(t)
	cited := 0
	eachGoFile(t, func(path string) {
		text, err := os.ReadFile(path)
		if err != nil {
			t.Error(err)
			return
		}
		set := token.NewFileSet()
		file := set.AddFile(path, set.Base(), len(text))
		var s scanner.Scanner
		s.Init(file, text, nil, scanner.ScanComments)
		for {
			pos, tok, lit := s.Scan()
			if tok == token.EOF {
				return
			}
			if tok != token.COMMENT && tok != token.STRING {
				continue
			}
			for _, rule := range citation.FindAllString(lit, -1) {
				if notRules[rule] {
					continue
				}
				cited++
				if defined[rule] == "" {
					t.Errorf("%s: no README defines %s", set.Position(pos), rule)
				}
			}
		}
	})
	if cited < 50 {
		t.Errorf("only %d citations were found", cited)
	}
}
