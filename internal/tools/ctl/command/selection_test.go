package command

import (
	"fmt"
	"strings"
	"testing"
)

func TestSelection(t *testing.T) {
	for args, want := range map[string]string{
		"orders": "map[orders:[]]", "topic/orders orders:1": "map[orders:[]]", "orders:3,0-1,1": "map[orders:[0 1 3]]", "partition/my-topic-12 my-topic:4": "map[my-topic:[4 12]]",
		"orders:": "", "orders:2-1": "", ":1": "", "partition/orders": "", "orders:-1": "", "orders:0-999999999": "",
	} {
		s, err := ParseSelection(strings.Fields(args))
		if got := fmt.Sprint(map[string][]int32(s)); err == nil && got != want || (err != nil) != (want == "") {
			t.Errorf("%s: %s, %v; want %q", args, got, err, want)
		}
	}
}
