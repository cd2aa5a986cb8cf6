package metadata

import (
	"crypto/sha256"
	"encoding"
	"encoding/binary"
	"fmt"
	"iter"
	"slices"
	"sort"
	"strings"
)

// This file changes the ACLs of one pattern, and finds those of one principal.

// hashStride is the number of entries between two saved states of the hash of an ACLSet.
const hashStride = 64

// EntriesOf returns the entries of exactly this principal. The slice is read-only.
func (s *ACLSet) EntriesOf(principal string) []ACLEntry {
	from := sort.Search(len(s.Entries), func(i int) bool { return s.Entries[i].Principal >= principal })
	rest := s.Entries[from:]
	return rest[:sort.Search(len(rest), func(i int) bool { return rest[i].Principal != principal })]
}

// ACLPatternsOf returns the patterns for a type of resource that have an ACL of exactly this principal.
func (im *Image) ACLPatternsOf(principal string, r ACLResource) iter.Seq[ACLPattern] {
	return walkPrefix(im.principals, principalPrefix(principal, r))
}

func principalPrefix(principal string, r ACLResource) []byte {
	key := binary.AppendUvarint(nil, uint64(len(principal)))
	key = append(key, principal...)
	key = append(key, r...)
	return append(key, '/')
}

// indexPrincipals updates the index by principal for entries that a set has gained or lost.
func (t *tables) indexPrincipals(s *ACLSet, changed []ACLEntry) {
	for i, e := range changed {
		if i > 0 && changed[i-1].Principal == e.Principal {
			continue
		}
		key := append(principalPrefix(e.Principal, s.Resource), s.Type...)
		key = append(key, s.Name...)
		if len(s.EntriesOf(e.Principal)) > 0 {
			t.principals.put(key, s.ACLPattern)
		} else {
			t.principals.remove(key)
		}
	}
}

// entriesAfter returns the sorted entries after the event, and how many at their beginning are as
// before. It copies each entry once for the removals, and once for the additions.
func (e *ACLsChanged) entriesAfter(old []ACLEntry) (entries []ACLEntry, unchanged int, err error) {
	entries, unchanged = old, len(old)
	if len(e.Remove) > 0 {
		rest := entries
		entries = make([]ACLEntry, 0, max(len(rest)-len(e.Remove), 0))
		for _, x := range slices.SortedFunc(slices.Values(e.Remove), compareACLEntries) {
			i, found := slices.BinarySearchFunc(rest, x, compareACLEntries)
			if !found {
				return nil, 0, fmt.Errorf("no such ACL: %v", x)
			}
			entries = append(entries, rest[:i]...)
			unchanged = min(unchanged, len(entries))
			rest = rest[i+1:]
		}
		entries = append(entries, rest...)
	}
	if len(e.Add) > 0 {
		rest := entries
		entries = make([]ACLEntry, 0, len(rest)+len(e.Add))
		for _, x := range slices.SortedFunc(slices.Values(e.Add), compareACLEntries) {
			if err := (&ACL{e.ACLPattern, x}).Check(); err != nil {
				return nil, 0, err
			}
			i, found := slices.BinarySearchFunc(rest, x, compareACLEntries)
			if found || (len(entries) > 0 && entries[len(entries)-1] == x) {
				return nil, 0, fmt.Errorf("the ACL exists: %v", x)
			}
			entries = append(entries, rest[:i]...)
			unchanged = min(unchanged, len(entries))
			entries = append(entries, x)
			rest = rest[i:]
		}
		entries = append(entries, rest...)
	}
	return entries, unchanged, nil
}

// savableHash is the part of SHA-256 that saves and restores its state. Neither fails for a state
// that it has saved itself.
type savableHash interface {
	encoding.BinaryMarshaler
	encoding.BinaryUnmarshaler
}

// rehash sets the hash of a new set to that of its entity. The stored format fixes it as one SHA-256
// over all entries, so only the entries before the first change can be skipped. states are the saved
// states of the previous set that cover no changed entry.
func (s *ACLSet) rehash(states [][]byte) {
	sum := sha256.New()
	w := jsonWriter{buf: make([]byte, 0, 512)}
	if len(states) > 0 {
		_ = sum.(savableHash).UnmarshalBinary(states[len(states)-1])
	} else {
		w.buf = append(append(w.buf, s.key()...), 0, '{')
		s.append(&w)
		w.name("entries")
		w.buf = append(w.buf, '[')
	}
	s.hashStates = slices.Clone(states)
	for i := len(states) * hashStride; i < len(s.Entries); i++ {
		if i > 0 {
			w.buf = append(w.buf, ',')
		}
		w.buf = append(w.buf, '{')
		w.open = false
		appendACLEntry(&w, &s.Entries[i])
		w.buf = append(w.buf, '}')
		if (i+1)%hashStride == 0 {
			sum.Write(w.buf)
			w.buf = w.buf[:0]
			state, _ := sum.(savableHash).MarshalBinary()
			s.hashStates = append(s.hashStates, state)
		}
	}
	w.buf = append(w.buf, ']')
	w.open = true
	if len(s.Copied) > 0 {
		objects(&w, "copied", s.Copied, appendCopiedACL)
	}
	sum.Write(append(w.buf, '}'))
	s.hash = HashFromBytes([16]byte(sum.Sum(w.buf[:0])))
}

// compareACLSets orders sets by their keys.
func compareACLSets(a, b *ACLSet) int { return strings.Compare(a.key(), b.key()) }
