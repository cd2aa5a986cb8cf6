package cli

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
)

// writeViewCSV writes the table of a view. A view without one has a row for each value of its JSON document, such as "nodes.0.id,1".
func writeViewCSV(w io.Writer, v View) error {
	if v.Table != nil {
		return v.Table.writeCSV(w)
	}
	doc, err := document(v)
	if err != nil {
		return err
	}
	d := json.NewDecoder(bytes.NewReader(doc))
	d.UseNumber()
	g := &Grid{Columns: []Column{{Title: "FIELD"}, {Title: "VALUE"}}}
	if err := g.addFields(d, ""); err != nil {
		return err
	}
	return g.writeCSV(w)
}

// addFields adds the rows of the decoder's next value, in the order of the document.
func (g *Grid) addFields(d *json.Decoder, path string) error {
	token, err := d.Token()
	if err != nil {
		return err
	}
	if _, nested := token.(json.Delim); !nested {
		if token == nil {
			token = ""
		}
		g.Add(Cell{Text: strings.TrimPrefix(path, ".")}, Cell{Text: fmt.Sprint(token)})
		return nil
	}
	for i := 0; d.More(); i++ {
		var name json.Token = i
		if token == json.Delim('{') {
			if name, err = d.Token(); err != nil {
				return err
			}
		}
		if err := g.addFields(d, fmt.Sprintf("%s.%v", path, name)); err != nil {
			return err
		}
	}
	_, err = d.Token()
	return err
}
