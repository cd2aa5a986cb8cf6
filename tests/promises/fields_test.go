package promises

import (
	"encoding/csv"
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// incidental matches the JSON fields that are present or not depending on timing or on the machine. They are never listed.
var incidental = regexp.MustCompile(strings.Join([]string{
	`^chronik-top .*\$\.(lagging|latencies\[\])`,
	`\.(tookMs|repairMs|trouble|offsetsTrouble|groupsTrouble|transactionsTrouble|unread|waitsFor|blocked)\b`,
	`^chronik-bench .*\.(errors|firstError|brokerConfigs\.)`,
	`\.lostPartitions\[\]`,
	`^chronikctl mirror .*\.(error|sourceError|offsetsError|settingsError|findings\[\]|warnings\[\]|notes\[\])`,
	`^chronikctl (backup|store) .*\.(error|findings\[\]|warnings\[\]|notes\[\])`,
}, "|"))

// addCSV records the position of each column.
func (s *surface) addCSV(source, text string) error {
	header, err := csv.NewReader(strings.NewReader(text)).Read()
	for i, name := range header {
		s.add("csv", "%s: column %02d is %s", source, i+1, name)
	}
	return err
}

// addJSON records the type and the order of the fields in a sequence of objects.
func (s *surface) addJSON(source, text string) error {
	for d := json.NewDecoder(strings.NewReader(text)); d.More(); {
		var doc json.RawMessage
		if err := d.Decode(&doc); err != nil {
			return err
		}
		var head struct{ Kind, Version any }
		if err := json.Unmarshal(doc, &head); err != nil {
			return err
		}
		path := source + ": "
		if version, ok := head.Version.(float64); ok && head.Kind != nil {
			path += fmt.Sprintf("%v/%v", head.Kind, version)
		}
		if err := s.addValue("json", json.NewDecoder(strings.NewReader(string(doc))), path+"$"); err != nil {
			return err
		}
	}
	return nil
}

func (s *surface) addValue(list string, d *json.Decoder, path string) error {
	token, err := d.Token()
	if err != nil || token == nil { // null has no type
		return err
	}
	kind := strings.Replace(fmt.Sprintf("%T", token), "float64", "number", 1)
	switch token {
	case json.Delim('['):
		for kind = "array"; err == nil && d.More(); {
			err = s.addValue(list, d, path+"[]")
		}
	case json.Delim('{'):
		kind, err = "object", s.addFields(list, d, path)
	}
	if _, open := token.(json.Delim); open && err == nil {
		_, err = d.Token()
	}
	s.put(list, path+" is "+kind, !incidental.MatchString(path))
	return err
}

// addFields records that each field follows all earlier ones. Only neighbours are listed; a new field may come between them.
func (s *surface) addFields(list string, d *json.Decoder, path string) error {
	var earlier []string
	neighbour := ""
	for d.More() {
		token, err := d.Token()
		if err != nil {
			return err
		}
		name := fmt.Sprint(token)
		field := path + "." + name
		stable := !incidental.MatchString(field)
		for _, other := range earlier {
			s.put(list, field+" follows "+other, stable && other == neighbour)
		}
		earlier = append(earlier, name)
		if stable {
			neighbour = name
		}
		if err := s.addValue(list, d, field); err != nil {
			return err
		}
	}
	return nil
}

func TestOnlyAdditionsToOutputPass(t *testing.T) {
	for _, c := range []struct {
		list, before, after string
		breaks              bool
	}{
		{"json", `{"a":1,"b":[{"c":""}]}`, `{"a":2,"new":1,"b":[{"c":"x"}]}`, false},
		{"json", `{"b":[{"c":""}]}`, `{"b":[{}]}`, true},
		{"json", `{"a":1,"b":1}`, `{"b":1,"a":1}`, true},
		{"json", `{"a":1}`, `{"a":"1"}`, true},
		{"json", `{"a":[]}`, `{"a":null}`, true},
		{"json", `{"kind":"A","version":1}`, `{"kind":"A","version":2}`, true},
		{"csv", "a,b", "a,b,new", false},
		{"csv", "a,b", "a,new,b", true},
	} {
		read := func(text string) *surface {
			s := newSurface()
			add := s.addJSON
			if c.list == "csv" {
				add = s.addCSV
			}
			if err := add("tool", text); err != nil {
				t.Fatal(err)
			}
			return s
		}
		_, listed := read(c.before).compare(c.list, nil)
		if broken, _ := read(c.after).compare(c.list, listed); (len(broken) > 0) != c.breaks {
			t.Errorf("from %s to %s: broken lines %q, want some: %v", c.before, c.after, broken, c.breaks)
		}
	}
}
