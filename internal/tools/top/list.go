package top

import (
	"cmp"
	"slices"
	"strings"
)

// order is a sort order of a list.
type order[T any] struct {
	name string
	cmp  func(a, b T) int
}

// list is a table with a selected row. The selection stays on its row when the order changes. Only the visible rows are rendered.
type list[T any] struct {
	orders []order[T]
	name   func(*T) string // identifies a row

	rows     []T
	selected string // name of the selected row; "" selects the first one
	sort     int
	reversed bool
}

// selector is the part of a list that the key bindings use.
type selector interface {
	step(by int)
	moveTo(i int)
	size() int
	nextOrder()
	reverse()
}

// show replaces the rows and sorts them. It takes ownership of rows.
func (l *list[T]) show(rows []T) {
	by := l.orders[l.sort].cmp
	slices.SortFunc(rows, func(a, b T) int {
		c := by(a, b)
		if l.reversed {
			c = -c
		}
		return cmp.Or(c, strings.Compare(l.name(&a), l.name(&b)))
	})
	l.rows = rows
}

// at returns the index of the selected row. It is 0 if the row is gone.
func (l *list[T]) at() int {
	if l.selected == "" {
		return 0
	}
	return max(0, slices.IndexFunc(l.rows, func(r T) bool { return l.name(&r) == l.selected }))
}

// current returns the selected row, or nil if the list is empty.
func (l *list[T]) current() *T {
	if len(l.rows) == 0 {
		return nil
	}
	return &l.rows[l.at()]
}

func (l *list[T]) size() int { return len(l.rows) }

func (l *list[T]) step(by int) { l.moveTo(l.at() + by) }

// moveTo selects a row by its index. A selection on the first row stays at the top when the order changes.
func (l *list[T]) moveTo(i int) {
	l.selected = ""
	if i = min(i, len(l.rows)-1); i > 0 {
		l.selected = l.name(&l.rows[i])
	}
}

func (l *list[T]) nextOrder() { l.sort, l.reversed = (l.sort+1)%len(l.orders), false }

func (l *list[T]) reverse() { l.reversed = !l.reversed }

// window returns the rows that fit into a number of lines, and the index of the selected one among them.
func (l *list[T]) window(lines int) (rows []T, selected int) {
	at, lines := l.at(), max(1, lines)
	first := max(0, min(at-lines/2, len(l.rows)-lines))
	return l.rows[first:min(first+lines, len(l.rows))], at - first
}

// note describes the number of rows and their order.
func (l *list[T]) note() string { return count(len(l.rows)) + ", " + l.by() }

func (l *list[T]) by() string {
	text := "by " + l.orders[l.sort].name
	if l.reversed {
		text += ", reversed"
	}
	return text
}
