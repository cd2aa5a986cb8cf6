package command

import (
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/tools/cli"
)

// Behind formats the age of the oldest unread record.
func Behind(ms int64) string {
	if ms < 0 {
		return "-"
	}
	return cli.Age(time.Duration(ms) * time.Millisecond)
}

// BehindCell is like Behind, and keeps the milliseconds for plain CSV.
func BehindCell(ms int64) cli.Cell { return cli.Amount(Behind(ms), ms) }

func LeaderOf(id int32) string {
	if id < 0 {
		return "-"
	}
	return fmt.Sprint(id)
}

func OrDash(s string) string {
	if s == "" {
		return "-"
	}
	return cli.Printable(s)
}

func CountOrDash(n int64) string {
	if n < 0 {
		return "-"
	}
	return cli.Count(n)
}
