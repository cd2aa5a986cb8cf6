package budget

import (
	"cmp"
	"maps"
	"slices"
	"strings"
	"sync"
	"unicode/utf8"
)

const (
	// MaxOwners bounds Usage.Owners.
	MaxOwners = 3
	// maxFamilies bounds the owners that a budget counts. Beyond it the smaller half is forgotten.
	maxFamilies = 1024
	// maxFamilyBytes bounds the name of an owner.
	maxFamilyBytes = 64
	// leastHexWord is the length from which a word of hexadecimal digits counts as generated.
	leastHexWord = 4
)

// Owner is a family of names, and a lower bound of the bytes that it uses.
type Owner struct {
	// Name is a whole name. If Prefix is set, it is the beginning of the names.
	Name   string
	Prefix bool
	Bytes  int64
}

// family is an Owner without its bytes.
type family struct {
	name   string
	prefix bool
}

// String returns the family as a pattern, such as "cache-*".
func (f family) String() string {
	if f.prefix {
		return f.name + "*"
	}
	return f.name
}

// familyOf returns the part of a name before its first number or generated word. An application that
// takes a new name at every start is then one owner: "cache-4f1c" and "cache-17" are both "cache-*".
func familyOf(name string) family {
	end := strings.IndexAny(name[:min(len(name), maxFamilyBytes)], "0123456789")
	if end < 0 && len(name) <= maxFamilyBytes {
		return family{name: name}
	}
	if end < 0 {
		end = maxFamilyBytes
		for end > 0 && !utf8.RuneStart(name[end]) {
			end--
		}
		return family{name: name[:end], prefix: true}
	}
	const hex = "0123456789abcdefABCDEF"
	wordStart := len(strings.TrimRight(name[:end], hex))
	wordEnd := len(name) - len(strings.TrimLeft(name[end:], hex))
	wholeWord := wordStart == 0 || !isLetter(name[wordStart-1])
	if wholeWord && wordEnd-wordStart >= leastHexWord {
		end = wordStart
	}
	return family{name: name[:end], prefix: true}
}

func isLetter(c byte) bool { return ('a' <= c && c <= 'z') || ('A' <= c && c <= 'Z') }

// owners counts the bytes of the largest families.
type owners struct {
	mu    sync.Mutex // guards bytes; a leaf
	bytes map[family]*int64
}

func (o *owners) add(f family, n int64) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if count := o.bytes[f]; count != nil {
		*count += n
		if *count <= 0 {
			delete(o.bytes, f)
		}
		return
	}
	if n < 0 { // the family was forgotten
		return
	}
	if o.bytes == nil {
		o.bytes = map[family]*int64{}
	}
	if len(o.bytes) >= maxFamilies {
		for _, small := range o.bySize()[maxFamilies/2:] {
			delete(o.bytes, small)
		}
	}
	f.name = strings.Clone(f.name) // not the whole name that it was cut from
	o.bytes[f] = new(n)
}

// bySize returns the families, the largest first. mu is held.
func (o *owners) bySize() []family {
	return slices.SortedFunc(maps.Keys(o.bytes), func(a, b family) int {
		return cmp.Or(cmp.Compare(*o.bytes[b], *o.bytes[a]), cmp.Compare(a.name, b.name))
	})
}

func (o *owners) largest() (all []Owner) {
	o.mu.Lock()
	defer o.mu.Unlock()
	families := o.bySize()
	for _, f := range families[:min(len(families), MaxOwners)] {
		all = append(all, Owner{Name: f.name, Prefix: f.prefix, Bytes: *o.bytes[f]})
	}
	return all
}
