package controller

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
)

func setOnGroup(t *testing.T, c *Controller, group, name string, value *string) error {
	t.Helper()
	ch := ConfigChange{Name: name, Value: value}
	if value == nil {
		ch.Op = OpDelete
	}
	r := metadata.Resource{Type: metadata.ResourceGroup, Name: group}
	results, err := c.IncrementalAlterConfigs(as(t.Context(), "anna"), []ResourceChanges{{r, []ConfigChange{ch}}}, false)
	if err != nil {
		t.Fatal(err)
	}
	return results[0]
}

func TestGroupConfigs(t *testing.T) {
	const limit, group = config.ShareDeliveryCountLimit, "a/b \"c\""
	c, _ := recorded(t, map[string]string{"group.share.max.delivery.count.limit": "20"})
	for _, tt := range []struct {
		group, name, value string
		want               error
	}{
		{group, limit, "20", nil},
		{group, limit, "21", ErrInvalidConfig},
		{group, "retention.ms", "1", ErrInvalidConfig},
		{"", limit, "3", ErrInvalidRequest},
		{"\xff", limit, "3", ErrInvalidRequest},
		{strings.Repeat("g", maxConfiguredGroupIDBytes+1), limit, "3", ErrInvalidRequest},
	} {
		expect(t, fmt.Sprintf("%.20q %s=%s", tt.group, tt.name, tt.value), setOnGroup(t, c, tt.group, tt.name, &tt.value), tt.want)
	}
	check := func(what string, want int, groups ...string) {
		t.Helper()
		im := c.Image()
		got := GroupSettings(im, c.settings.static, 1, group).Share.DeliveryLimit
		if listed := slices.Collect(im.ConfiguredGroups()); got != want || !slices.Equal(listed, groups) || im.ConfiguredGroupCount() != len(groups) {
			t.Errorf("%s: limit %d, %d groups %q; want %d, %q", what, got, im.ConfiguredGroupCount(), listed, want, groups)
		}
	}
	check("set", 20, group)
	from := c.Image().Offset() + 1
	expect(t, "delete", setOnGroup(t, c, group, limit, nil), nil)
	check("deleted", 5)
	rollBack(t, c, Rollback{From: from, To: -1})
	check("rolled back", 20, group)
}

func TestNumberOfConfiguredGroupsIsLimited(t *testing.T) {
	c, _ := recorded(t, nil)
	values := map[string]string{config.ShareRenewEnable: "false"}
	im, b := c.Image(), metadata.NewBatch(c.Image())
	for i := range maxConfiguredGroups {
		if err := b.Apply(im.Offset()+1+int64(i), &metadata.ConfigChanged{Resource: metadata.ResourceGroup, Name: fmt.Sprint(i), Set: values}); err != nil {
			t.Fatal(err)
		}
	}
	im, _ = b.Done()
	expect(t, "another group", c.settings.checkGroupConfigs(im, "new", values), ErrInvalidRequest)
	expect(t, "a group with settings", c.settings.checkGroupConfigs(im, "7", values), nil)
}
