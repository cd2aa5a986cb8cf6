package store

import (
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// mostChanges is how many changes the text lists. JSON and CSV have the others.
const mostChanges = 20

type claimResult struct {
	State             string        `json:"state"`
	Cluster           string        `json:"cluster"`
	URL               string        `json:"url"`
	FormerURL         string        `json:"formerUrl"`
	Reason            string        `json:"reason"`
	Kept              int32         `json:"keptPartitions"`
	Adopted           int32         `json:"adoptedPartitions"`
	Uploaded          int32         `json:"reuploadedPartitions"`
	AdoptedBackups    int32         `json:"adoptedBackups"`
	DroppedBackups    int32         `json:"droppedBackups"`
	UnreadableBackups int32         `json:"unreadableBackups"`
	HeldBackup        int64         `json:"heldBackup"`
	Losses            int32         `json:"losses"`
	Omitted           int32         `json:"omittedChanges"`
	Changes           []claimChange `json:"changes"`
}

// claimChange is a chronikapi.ClaimChange. To is the offset after the last one.
type claimChange struct {
	Kind      string `json:"kind"`
	Topic     string `json:"topic"`
	Partition int32  `json:"partition"`
	From      int64  `json:"startOffset"`
	To        int64  `json:"endOffset"`
}

func claimView(r *chronikapi.ClaimStoreResponse, text ...string) cli.View {
	p := &r.Plan
	doc := claimResult{r.State, p.Cluster, p.URL, p.FormerURL, p.Reason, p.Kept, p.Adopted, p.Uploaded, p.AdoptedBackups, p.DroppedBackups,
		p.UnreadableBackups, p.HeldBackup, p.Losses, p.Omitted, []claimChange{}}
	g := &cli.Grid{Columns: []cli.Column{{Title: "KIND"}, {Title: "TOPIC"}, {Title: "PARTITION", Right: true}, {Title: "START OFFSET", Right: true},
		{Title: "END OFFSET", Right: true}}}
	for _, c := range p.Changes {
		doc.Changes = append(doc.Changes, claimChange(c))
		g.Add(c.Kind, c.Topic, c.Partition, c.From, c.To)
	}
	return cli.View{Kind: "StoreClaim", Doc: doc, Table: g, Names: []string{"store/" + p.URL}, Text: func(w io.Writer, _ cli.Style) error {
		for _, line := range text {
			if _, err := fmt.Fprintln(w, cli.Printable(line)); err != nil {
				return err
			}
		}
		return nil
	}}
}

func planText(p *chronikapi.ClaimPlan) []string {
	text := []string{fmt.Sprintf("Claim of %s: %s.", p.URL, p.Reason)}
	if p.Owned {
		text = append(text, fmt.Sprintf("Tiered partitions: %d unchanged, %d rebuilt from their chunks, %d uploaded again.", p.Kept, p.Adopted, p.Uploaded))
		return append(append(text, changesText(p)...), "Clients can keep running. Backups are neither dropped nor repaired.")
	}
	if p.FormerURL != "" {
		text = append(text, fmt.Sprintf("The cluster stops using %s. Every node needs the new store.url.", p.FormerURL))
	}
	if p.Missing {
		text = append(text, "▲ If the directory is not mounted, or a copy of the store is unfinished, DO NOT CLAIM: uploads continue by themselves when the "+
			"store is back. A claim gives up all that is not there now.")
	}
	text = append(text, fmt.Sprintf("Partitions: %d unchanged, %d adopted from the store, %d uploaded again.", p.Kept, p.Adopted, p.Uploaded),
		fmt.Sprintf("Backups: %d adopted from the store, %d dropped because it lacks them.", p.AdoptedBackups, p.DroppedBackups))
	if p.HeldBackup != 0 {
		text = append(text, fmt.Sprintf("Backup %d, the newest complete one of the adopted, is kept%s.", p.HeldBackup, until(p.HeldUntilMs)))
	}
	if p.UnreadableBackups > 0 {
		text = append(text, fmt.Sprintf("▲ The next sweep deletes %s of the store.", cli.Plural(int(p.UnreadableBackups), "damaged backup")))
	}
	text = append(text, changesText(p)...)
	if slices.ContainsFunc(p.Changes, func(c chronikapi.ClaimChange) bool { return c.Kind == chronikapi.ClaimDiscard }) {
		text = append(text, "If these disks are right and the store is wrong, use --keep-logs.")
	}
	return append(text, "Every other copy of the cluster, and the producers of tiered topics, must be stopped.")
}

func until(ms int64) string {
	if t := time.UnixMilli(ms); t.Year() <= 9999 && t.After(time.UnixMilli(0)) {
		return " until " + t.Format(time.DateOnly)
	}
	return " until it is released"
}

// doneText lists the changes again if they are not those of the plan.
func doneText(planned, done *chronikapi.ClaimPlan) (text []string) {
	if !slices.Equal(planned.Changes, done.Changes) {
		text = append([]string{"The logs or the store have changed since the plan:"}, changesText(done)...)
	}
	if done.Owned {
		return append(text, fmt.Sprintf("● The lost manifests in %s are replaced. Take a new backup: chronikctl backup now", done.URL))
	}
	return append(text, fmt.Sprintf("● The cluster owns %s. Restart its clients.", done.URL))
}

func changesText(p *chronikapi.ClaimPlan) (text []string) {
	for _, c := range p.Changes[:min(len(p.Changes), mostChanges)] {
		text = append(text, changeText(c))
	}
	if more := int64(len(p.Changes)-len(text)) + int64(p.Omitted); more > 0 {
		text = append(text, fmt.Sprintf("  and %s more; -o json lists up to %s", cli.Count(more), cli.Count(chronikapi.MaxClaimChanges)))
	}
	return text
}

func changeText(c chronikapi.ClaimChange) string {
	name := fmt.Sprintf("%s-%d", c.Topic, c.Partition)
	switch {
	case c.Kind == chronikapi.ClaimReset:
		return fmt.Sprintf("  %s is reset to offset %d: the store has its records, and those from offset %d on", name, c.To, c.From)
	case c.Kind == chronikapi.ClaimDiscard:
		return fmt.Sprintf("▲ %s differs from the store and is reset: of offsets %d to %d on its disks, what the store lacks is lost", name, c.From, c.To-1)
	case c.Kind == chronikapi.ClaimLost:
		return fmt.Sprintf("▲ %s has lost records between offsets %d and %d: the store lacks them, and the disks have given them up", name, c.From, c.To-1)
	case c.Kind == chronikapi.ClaimNewer:
		return fmt.Sprintf("  %s is not tiered and keeps its log: the store's other records, up to offset %d, stay only in backups", name, c.To-1)
	case c.Kind == chronikapi.ClaimUnknown && c.Partition < 0:
		return fmt.Sprintf("  topic id %s is not in this cluster: its objects stay", c.Topic)
	case c.Kind == chronikapi.ClaimUnknown:
		return fmt.Sprintf("  %s is not in this cluster: its objects stay", name)
	}
	return fmt.Sprintf("  %s: %s", name, c.Kind)
}
