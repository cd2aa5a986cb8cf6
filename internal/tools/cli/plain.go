package cli

import (
	"regexp"
	"strconv"
	"strings"
	"time"
)

// Amount returns a cell with a number: as text for people, and exact for plain CSV. A negative number is not known.
func Amount[N int64 | float64](text string, n N) Cell {
	c := Cell{Text: text, Plain: []string{""}}
	switch whole := int64(n); {
	case n < 0:
	case N(whole) == n:
		c.Plain[0] = strconv.FormatInt(whole, 10)
	default:
		c.Plain[0] = strconv.FormatFloat(float64(n), 'f', -1, 64)
	}
	return c
}

// BytesCell returns a cell with a size, which is not known if it is negative.
func BytesCell(n int64) Cell { return Amount(Bytes(n), n) }

// AgeCell returns a cell with a time span, followed by a word such as " ago". Plain CSV has it in milliseconds.
func AgeCell(d time.Duration, suffix string) Cell {
	return Amount(Age(d)+suffix, max(0, d.Milliseconds()))
}

// separated matches what Count returns for 1,000 and more.
var separated = regexp.MustCompile(`^-?[0-9]{1,3}(,[0-9]{3})+$`)

// plain returns the table with exact numbers that have neither a unit nor separators. Numbers that are not known are empty.
func (g *Grid) plain() *Grid {
	out := &Grid{}
	for _, c := range g.Columns {
		for _, title := range c.plainTitles() {
			out.Columns = append(out.Columns, Column{Title: title})
		}
	}
	for _, row := range g.Rows {
		var cells []Cell
		for i, c := range g.Columns {
			values := make([]string, len(c.plainTitles()))
			copy(values, c.plainValues(row[i]))
			for _, v := range values {
				cells = append(cells, Cell{Text: v})
			}
		}
		out.Rows = append(out.Rows, cells)
	}
	return out
}

func (c Column) plainTitles() []string {
	if c.Plain == "" {
		return []string{c.Title}
	}
	return strings.Split(c.Plain, ",")
}

func (c Column) plainValues(cell Cell) []string {
	switch {
	case cell.Plain != nil:
		return cell.Plain
	case c.Right && cell.Text == "-":
		return nil
	case c.Right && separated.MatchString(cell.Text):
		return []string{strings.ReplaceAll(cell.Text, ",", "")}
	}
	return []string{cell.Text}
}
