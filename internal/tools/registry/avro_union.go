package registry

import (
	"encoding/binary"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/avro"
)

var errAmbiguous = errors.New("is ambiguous")

// reading is one way to understand a JSON value as a value of a union.
type reading struct {
	branch int
	value  any
}

// union appends a value of a union. The form that avroWriter prints has priority: the bare value if
// the union has one type besides null, and otherwise an object that names the type. The other form
// is accepted too. An object must then have exactly one reading.
func (e *avroEncoder) union(out []byte, v any, node *avro.SchemaNode) ([]byte, error) {
	var bare, named, nicknamed []reading
	var names []string
	key, inner, single := onlyMember(v)
	for i := range node.Branches {
		branch := e.types.resolve(&node.Branches[i])
		if branch.Type == "null" {
			if v == nil {
				return binary.AppendVarint(out, int64(i)), nil
			}
			continue
		}
		name := branchName(branch)
		names = append(names, name)
		bare = append(bare, reading{branch: i, value: v})
		switch {
		case single && key == name:
			named = append(named, reading{branch: i, value: inner})
		case single && isNickname(key, branch):
			nicknamed = append(nicknamed, reading{branch: i, value: inner})
		}
	}

	switch {
	case len(bare) == 1:
		result, err := e.branch(out, bare[0], node)
		others := slices.Concat(named, nicknamed)
		if err == nil || endsSearch(err) || len(others) == 0 {
			return result, err
		}
		return e.onlyFit(out, v, others, node, names)
	case len(named) > 0:
		return e.onlyFit(out, v, named, node, names)
	}
	return e.onlyFit(out, v, slices.Concat(bare, nicknamed), node, names)
}

func (e *avroEncoder) branch(out []byte, r reading, union *avro.SchemaNode) ([]byte, error) {
	return e.value(binary.AppendVarint(out, int64(r.branch)), r.value, &union.Branches[r.branch])
}

// onlyFit appends the one reading of v that fits. names are the types of the union besides null.
// A number or string means the same in every type that it fits, so it takes the first, as is usual
// in Avro.
func (e *avroEncoder) onlyFit(out []byte, v any, readings []reading, union *avro.SchemaNode, names []string) ([]byte, error) {
	if len(readings) == 1 {
		return e.branch(out, readings[0], union)
	}
	var found []byte
	var fits []string
	for _, r := range readings {
		encoded, err := e.branch(nil, r, union)
		if endsSearch(err) {
			return nil, err
		}
		if _, object := v.(map[string]any); err == nil && !object {
			return append(out, encoded...), nil
		}
		if err == nil {
			found = encoded
			fits = append(fits, branchName(e.types.resolve(&union.Branches[r.branch])))
		}
	}
	switch len(fits) {
	case 0:
		return nil, fmt.Errorf("%s fits none of the types %v", describeJSON(v), names)
	case 1:
		return append(out, found...), nil
	}
	return nil, fmt.Errorf("%s %w: it fits %s; name its type, as in {%q:...}",
		describeJSON(v), errAmbiguous, strings.Join(fits, " and "), fits[0])
}

// endsSearch reports whether an error leaves open whether a reading fits.
func endsSearch(err error) bool {
	return errors.Is(err, errAmbiguous) || errors.Is(err, errTooLarge)
}

// branchName returns the name of a type in a union.
func branchName(node *avro.SchemaNode) string {
	if isNamed(node) {
		return fullName(node)
	}
	return node.Type
}

// isNickname reports whether other libraries call a type so: without its namespace, or with its
// logical type.
func isNickname(name string, node *avro.SchemaNode) bool {
	full := branchName(node)
	short := full[strings.LastIndex(full, ".")+1:]
	return name == short || (node.LogicalType != "" && name == node.Type+"."+node.LogicalType)
}

func onlyMember(v any) (key string, value any, ok bool) {
	if members, _ := v.(map[string]any); len(members) == 1 {
		for key, value := range members {
			return key, value, true
		}
	}
	return "", nil, false
}
