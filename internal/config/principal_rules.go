package config

import (
	"errors"
	"fmt"
	"regexp"
	"strings"
)

// PrincipalRules are the rules of ssl.principal.mapping.rules, which derive the name of a client from the distinguished name in its certificate.
// They work as in Kafka. Regular expressions have the syntax of Go, which lacks lookaheads and backreferences.
type PrincipalRules []principalRule

type principalRule struct {
	matches     *regexp.Regexp // the whole name; nil for DEFAULT
	replaces    *regexp.Regexp // the same expression anywhere in the name
	replacement []replacement
	change      byte // 'L': to lower case, 'U': to upper case, 0: neither
}

// replacement is a text, or the group of the expression if group is not negative.
type replacement struct {
	text  string
	group int
}

var principalRuleForm = regexp.MustCompile(`^(?:(DEFAULT)|RULE:((?:\\.|[^\\/])*)/((?:\\.|[^\\/])*)/([LU]?))\s*(?:,|$)`)

// ParsePrincipalRules parses a list of DEFAULT and RULE:PATTERN/REPLACEMENT/[LU], separated by commas.
func ParsePrincipalRules(text string) (PrincipalRules, error) {
	var rules PrincipalRules
	for rest := strings.TrimSpace(text); rest != ""; rest = strings.TrimSpace(rest) {
		if rest[0] == ',' {
			rest = rest[1:]
			continue
		}
		m := principalRuleForm.FindStringSubmatch(rest)
		if m == nil {
			return nil, fmt.Errorf("expected DEFAULT or RULE:PATTERN/REPLACEMENT/ with an optional L or U, not %q", rest)
		}
		rest = rest[len(m[0]):]
		if m[1] != "" {
			rules = append(rules, principalRule{})
			continue
		}
		r := principalRule{}
		var err error
		if r.replaces, err = regexp.Compile(m[2]); err == nil {
			r.matches, err = regexp.Compile(`\A(?:` + m[2] + `)\z`)
		}
		if err == nil {
			r.replacement, err = parseReplacement(m[3], r.replaces)
		}
		if err != nil {
			return nil, fmt.Errorf("rule %s: %w", strings.TrimRight(m[0], ", "), err)
		}
		if m[4] != "" {
			r.change = m[4][0]
		}
		rules = append(rules, r)
	}
	if len(rules) == 0 {
		return nil, errors.New("there is no rule; use DEFAULT for the whole distinguished name")
	}
	return rules, nil
}

// parseReplacement parses a replacement in the syntax of Java: $1 and ${name} are groups, and a backslash escapes a literal dollar sign.
// The number of a group has as many digits as there are groups, and a group that does not exist is text.
func parseReplacement(s string, re *regexp.Regexp) (parts []replacement, err error) {
	text := func(s string) { parts = append(parts, replacement{s, -1}) }
	for i := 0; i < len(s); i++ {
		switch c := s[i]; {
		case c == '\\': // another character follows, see principalRuleForm
			i++
			text(s[i : i+1])
		case c != '$':
			text(s[i : i+1])
		case i+1 < len(s) && s[i+1] >= '0' && s[i+1] <= '9':
			group := int(s[i+1] - '0')
			if group > re.NumSubexp() {
				text("$")
				continue
			}
			for i++; i+1 < len(s) && s[i+1] >= '0' && s[i+1] <= '9' && group*10+int(s[i+1]-'0') <= re.NumSubexp(); i++ {
				group = group*10 + int(s[i+1]-'0')
			}
			parts = append(parts, replacement{group: group})
		default:
			name, _, closed := strings.Cut(strings.TrimPrefix(s[i+1:], "{"), "}")
			group := re.SubexpIndex(name)
			if !closed || !strings.HasPrefix(s[i+1:], "{") || group < 0 {
				return nil, errors.New(`a dollar sign needs the number of a group, as in $1, or a backslash before it`)
			}
			parts = append(parts, replacement{group: group})
			i += len("{}") + len(name)
		}
	}
	return parts, nil
}

// Name returns the name of the client with a distinguished name in the form of RFC 2253. It returns false if no rule applies.
func (rules PrincipalRules) Name(distinguished string) (string, bool) {
	for _, r := range rules {
		switch {
		case r.matches == nil:
			return distinguished, true
		case r.matches.MatchString(distinguished):
			return r.replace(distinguished), true
		}
	}
	return "", false
}

func (r *principalRule) replace(s string) string {
	var b strings.Builder
	end := 0
	for _, at := range r.replaces.FindAllStringSubmatchIndex(s, -1) {
		b.WriteString(s[end:at[0]])
		end = at[1]
		for _, p := range r.replacement {
			if p.group < 0 {
				b.WriteString(p.text)
			} else if from := at[2*p.group]; from >= 0 {
				b.WriteString(s[from:at[2*p.group+1]])
			}
		}
	}
	b.WriteString(s[end:])
	switch r.change {
	case 'L':
		return strings.ToLower(b.String())
	case 'U':
		return strings.ToUpper(b.String())
	}
	return b.String()
}
