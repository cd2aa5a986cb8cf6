package command

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// WarnOfTrash prints the risks in the controller's forecast for a deletion. It returns the topics whose restoration must not be promised (F11).
func WarnOfTrash(app *cli.App, forecast *chronikapi.DescribeTrashResponse) (final map[[16]byte]bool) {
	if !forecast.Forecast {
		app.Hintf("▲ this is final if a disk with the data is more than 85 %% full; the controller's release does not check that beforehand")
	}
	earlier := map[[16]byte]string{}
	for i := range forecast.Topics {
		earlier[forecast.Topics[i].TopicID] = " (already in the trash)"
	}
	final, byReason := map[[16]byte]bool{}, map[string][]string{}
	for _, r := range forecast.Risks {
		final[r.TopicID] = r.Final
		byReason[r.Reason] = append(byReason[r.Reason], r.Name+earlier[r.TopicID])
	}
	const shown = 10
	for _, reason := range slices.Sorted(maps.Keys(byReason)) {
		names := byReason[reason]
		if len(names) > shown {
			names = append(names[:shown], fmt.Sprintf("and %d more", len(names)-shown))
		}
		app.Hintf("▲ %s: %s", strings.Join(names, ", "), reason)
	}
	return final
}
