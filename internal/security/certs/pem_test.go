package certs

import (
	"crypto/x509"
	"fmt"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/textfile"
)

func utf16Of(ascii string) string {
	return "\xff\xfe" + strings.Join(strings.Split(ascii, ""), "\x00") + "\x00"
}

// Each file is saved in a form, and then two are concatenated. All that a node and the tools read gives the result of the clean files.
func TestSavedForms(t *testing.T) {
	root, other := sign(t, nil, "root", asAuthority), sign(t, nil, "other", asAuthority)
	issuing := sign(t, other, "issuing", asAuthority)
	own, lost := sign(t, issuing, "node", ofNode(1)), sign(t, other, "lost")
	lines := func(end string) func(string) string {
		return func(s string) string { return strings.ReplaceAll(s, "\n", end) }
	}
	for name, form := range map[string]func(string) string{
		"byte order mark":          func(s string) string { return textfile.Mark + s },
		"Windows":                  func(s string) string { return textfile.Mark + lines("\r\n")(strings.TrimSpace(s)) },
		"no last newline":          strings.TrimSpace,
		"CR":                       lines("\r"),
		"indented":                 lines("\n    "),
		"no-break spaces":          lines("\u00a0\n"),
		"empty lines":              lines("\n\n"),
		"text between":             func(s string) string { return "Bag Attributes\nsubject=CN = x\n" + s + "end\n" },
		"a block is commented out": func(s string) string { return "# " + lines("\n# ")(pemOf(lost)) + "\n" + s },
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t, 1, form(pemOf(root))+form(pemOf(other)), own)
			s.write("node.crt", form(pemOf(own))+form(pemOf(issuing)))
			s.write("node.key", form(own.keyPEM(t)))
			s.write("ca.crl", form(root.revokes(t))+form(other.revokes(t, lost)))
			if s.open().reports(); s.admits(lost) {
				t.Error("the list is not in use")
			}
			if pool, skipped, err := ReadAuthorities(s.files.CA); err != nil || skipped != "" || !pool.Equal(poolOf([]*x509.Certificate{root.Certificate, other.Certificate})) {
				t.Errorf("authorities: %q, %v", skipped, err)
			}
			both := s.write("both.pem", form(own.keyPEM(t))+form(pemOf(own, issuing)))
			if pair, skipped, err := ReadPair(both, both); err != nil || skipped != "" || len(pair.Certificate) != 2 {
				t.Errorf("key and certificates in one file: %q, %v", skipped, err)
			}
		})
	}
}

// A block that cannot be used is named with its line, alone and in a bundle.
func TestDamagedBlocks(t *testing.T) {
	root := sign(t, nil, "root", asAuthority)
	s, good := newSite(t, 1, "", root), pemOf(root)
	lines := strings.SplitAfter(good, "\n")
	without := func(i int) string { return strings.Join(lines[:i], "") + strings.Join(lines[i+1:], "") }
	last := len(lines) - 2
	for _, c := range []struct {
		text string
		line int
		want string
	}{
		{without(0), last, "BEGIN line is missing"},
		{without(3), 1, "x509: malformed"},
		{without(last), 1, "no END line"},
		{strings.Replace(good, "MII", "MI!", 1), 1, "is damaged"},
		{strings.ReplaceAll(good, "-----", "\u2014\u2014-"), 1, "BEGIN line is missing"},
		{strings.ReplaceAll(good, "\n", `\n`) + "\n", 1, "no END line"},
		{strings.ReplaceAll(good, " CERT", " TRUSTED CERT"), 1, "not a plain certificate"},
		{root.revokes(t), 1, "not a plain certificate"},
	} {
		_, _, err := ReadAuthorities(s.write("ca.crt", c.text))
		if err == nil || !strings.Contains(err.Error(), fmt.Sprintf("ca.crt, line %d: ", c.line)) || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s, alone: %v", c.want, err)
		}
		_, skipped, err := ReadAuthorities(s.write("ca.crt", good+c.text+good))
		if err != nil || !strings.Contains(string(skipped), fmt.Sprintf("line %d: ", last+1+c.line)) || !strings.Contains(string(skipped), c.want) {
			t.Errorf("%s, in a bundle: %q, %v", c.want, skipped, err)
		}
	}
	if _, skipped, err := ReadAuthorities(s.write("ca.crt", good+utf16Of(good))); err != nil || !strings.Contains(string(skipped), "UTF-16") {
		t.Errorf("UTF-16 appended: %q, %v", skipped, err)
	}
}

func TestWrongKindOfFile(t *testing.T) {
	own := sign(t, nil, "node")
	s, cert, key := newSite(t, 1, "", own), pemOf(own), own.keyPEM(t)
	for _, c := range [][3]string{
		{utf16Of(cert), key, "node.crt: the file is UTF-16"},
		{cert, utf16Of(key), "node.key: the file is UTF-16"},
		{string(own.Raw), key, "node.crt: the file is binary"},
		{key, cert, "node.crt: no certificate in it"},
		{cert, cert, "node.key: no private key in it"},
		{cert, strings.ReplaceAll(key, " PRIVATE", " ENCRYPTED PRIVATE"), "node.key, line 1: the key is encrypted"},
		{cert, key[:100], "node.key, line 1: the block has no END line"},
	} {
		if _, _, err := ReadPair(s.write("node.crt", c[0]), s.write("node.key", c[1])); err == nil || !strings.Contains(err.Error(), c[2]) {
			t.Errorf("%v, want %s", err, c[2])
		}
	}
}
