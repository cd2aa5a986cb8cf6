package history

import (
	"cmp"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// rollbackTimeout is the minimum time that a rollback gets: the controller may have to read a long history first.
const rollbackTimeout = 30 * time.Second

// rollbackDoc is the document of a plan, or of a rollback that was applied.
type rollbackDoc struct {
	From   int64          `json:"from"`
	To     int64          `json:"to"`
	At     int64          `json:"at"`
	Digest string         `json:"digest"`
	Done   bool           `json:"done"`
	First  int64          `json:"first"` // offsets of the rollback itself, -1 if nothing was done
	Last   int64          `json:"last"`
	Steps  []rollbackItem `json:"steps"`
	Kept   []rollbackItem `json:"kept"`
	// Reason says why there are no steps, and unselected describes the plan without --only.
	Reason     string `json:"reason,omitempty"`
	unselected []string
}

type rollbackItem struct {
	Kind   string  `json:"kind"`
	Class  string  `json:"class"`
	Entity string  `json:"entity"`
	Field  string  `json:"field"`
	Now    *string `json:"now"`
	Before *string `json:"before"`
	Reason string  `json:"reason,omitempty"`
	By     string  `json:"by,omitempty"`
	// note is shown in place of the risk.
	note string
}

// Text returns a value of a step for documents: nil if there is none.
func Text(t chronikapi.OptionalText) *string {
	if !t.Exists {
		return nil
	}
	return &t.Text
}

// ApplyLines describes the plan of an apply like that of a rollback.
func ApplyLines(steps []chronikapi.ApplyStep, wide bool) []string {
	doc := &rollbackDoc{}
	for _, s := range steps {
		item := rollbackItem{Kind: s.Kind, Class: s.Class, Entity: s.Entity, Field: s.Field, Now: Text(s.Now), Before: Text(s.After), note: s.Reason}
		if s.Class != string(metadata.UndoSafe) {
			item.Reason = s.Reason
		}
		if s.Kind == chronikapi.StepNone {
			item.Field += " " + s.Now.Text + " -> " + s.After.Text
		}
		if s.Undo == string(metadata.UndoImpossible) {
			item.note += "; cannot be undone: " + s.UndoReason
		}
		if s.Denied != "" {
			item.note += "; denied: " + s.Denied
		}
		item.note = strings.TrimPrefix(item.note, "; ")
		doc.Steps = append(doc.Steps, item)
	}
	return newRollbackView(doc).lines(wide)
}

func newRollbackItem(s *chronikapi.RollbackStep) rollbackItem {
	return rollbackItem{Kind: s.Kind, Class: s.Class, Entity: s.Entity, Field: s.Field, Now: Text(s.Now), Before: Text(s.Before), Reason: s.Reason,
		By: metadata.Author{Principal: s.By, ClientID: s.ClientID, Address: s.Address}.String()}
}

// loses reports whether the step can lose records.
func (s *rollbackItem) loses() bool {
	return s.Class == string(metadata.UndoLossy) || s.Kind == string(metadata.UndoSetting) && s.Reason != ""
}

// undoesLoss reports whether the step undoes a setting under which records may have been deleted.
func undoesLoss(s rollbackItem) bool {
	l, _ := config.LossOf(s.Field)
	unset := new(config.BuiltIn(s.Field))
	return s.Kind == string(metadata.UndoSetting) && l.Final && (!s.loses() || l.Applies(*cmp.Or(s.Before, unset), *cmp.Or(s.Now, unset)))
}

// rollbackView shows a plan.
type rollbackView struct {
	doc *rollbackDoc
	// steps counts the steps that are taken, lossy those that can lose records, and leftOut the impossible ones.
	steps, lossy, leftOut int
	// guarded counts the lossy steps that need --allow-data-loss: all of them from metadata.LossVersion on.
	guarded int
}

func newRollbackDoc(r *chronikapi.RollbackResponse) *rollbackDoc {
	d := &rollbackDoc{From: r.From, To: r.To, At: r.At, Digest: r.Digest, Done: r.First >= 0, First: r.First, Last: r.Last, Steps: []rollbackItem{}, Kept: []rollbackItem{}}
	for i := range r.Steps {
		d.Steps = append(d.Steps, newRollbackItem(&r.Steps[i]))
	}
	for i := range r.Kept {
		d.Kept = append(d.Kept, newRollbackItem(&r.Kept[i]))
	}
	return d
}

func newRollbackView(d *rollbackDoc) *rollbackView {
	v := &rollbackView{doc: d}
	for i := range d.Steps {
		if d.Steps[i].loses() {
			v.lossy++
		}
		switch metadata.UndoClass(d.Steps[i].Class) {
		case metadata.UndoLossy:
			v.steps, v.guarded = v.steps+1, v.guarded+1
		case metadata.UndoSafe:
			v.steps++
		case metadata.UndoImpossible:
			v.leftOut++
		}
	}
	return v
}

func (v *rollbackView) print(app *cli.App, out *cli.Output, end string) error {
	view := cli.View{Kind: "Rollback", Doc: v.doc}
	for _, s := range v.doc.Steps {
		view.Names = append(view.Names, s.Entity)
	}
	view.Text = func(w io.Writer, _ cli.Style) error {
		var lines []string
		if !v.doc.Done {
			lines = v.lines(out.Format == cli.Wide)
		}
		if end != "" {
			lines = append(lines, end)
		}
		for i := range lines {
			lines[i] = cli.Printable(lines[i])
		}
		_, err := io.WriteString(w, strings.Join(lines, "\n")+"\n")
		return err
	}
	return app.Print(out, view)
}

// lines describes the plan. Equal steps for different entities share a line, which names all of them with wide.
func (v *rollbackView) lines(wide bool) []string {
	head := cli.Plural(v.steps, "step")
	switch {
	case v.steps == 0:
		head = "no steps"
	case v.steps == 1 && v.lossy == 0:
		head += ", safe:"
	case v.steps == 1:
		head += ", which can lose records:"
	case v.lossy == 0:
		head += ", all safe:"
	case v.lossy == v.steps:
		head += ", all of them can lose records:"
	default:
		head += fmt.Sprintf(", %d of them can lose records:", v.lossy)
	}
	if v.doc.Reason != "" {
		head += ": " + v.doc.Reason
	}
	lines := []string{head}
	for i, line := range v.doc.unselected {
		if i == 0 {
			line = "without --only: " + line
		}
		lines = append(lines, line)
	}
	type group struct {
		text, reason string
		names        []string
	}
	collect := func(items []rollbackItem, text func(*rollbackItem) (string, string)) []group {
		var groups []group
		index := map[[2]string]int{}
		for i := range items {
			t, reason := text(&items[i])
			if t == "" {
				continue
			}
			n, ok := index[[2]string{t, reason}]
			if !ok {
				n, groups = len(groups), append(groups, group{text: t, reason: reason})
				index[[2]string{t, reason}] = n
			}
			groups[n].names = append(groups[n].names, nameOnly(items[i].Entity))
		}
		return groups
	}
	for _, g := range collect(v.doc.Steps, stepText) {
		line := fmt.Sprintf("  %s   %s", g.text, someNames(g.names, wide))
		if g.reason != "" {
			line += "   ▲ " + g.reason
		}
		lines = append(lines, line)
	}
	if v.raisesRetention() {
		lines = append(lines, "records that the shorter retention has deleted do not come back")
	} else if slices.ContainsFunc(v.doc.Steps, undoesLoss) {
		lines = append(lines, "records that were deleted under the present settings do not come back")
	}
	for _, g := range collect(v.doc.Steps, notTaken) {
		lines = append(lines, fmt.Sprintf("not possible: %s of %s (%s)", g.text, someNames(g.names, wide), g.reason))
	}
	for _, g := range collect(v.doc.Kept, func(s *rollbackItem) (string, string) { return s.Field, s.By }) {
		line := fmt.Sprintf("not touched: %s of %s", g.text, someNames(g.names, wide))
		if g.reason != "" {
			line += " (by " + g.reason + ")"
		}
		lines = append(lines, line)
	}
	return lines
}

// redo returns the command that undoes all steps of this rollback, which is at an offset.
func (v *rollbackView) redo(offset int64) cli.Command {
	command := cli.Ctl("cluster rollback").With("--undo", offset)
	var terms []string
	needed := false
	for i := range v.doc.Steps {
		term := "topics"
		switch metadata.UndoKind(v.doc.Steps[i].Kind) {
		case metadata.UndoNothing:
			continue
		case metadata.UndoSetting:
			term = "settings"
		case metadata.UndoReplicas:
			term, needed = "placement", true
		case metadata.UndoACLs:
			term, needed = "acls", true
		}
		terms = append(terms, term)
	}
	if !needed {
		return command
	}
	slices.Sort(terms)
	return command.With("--only", strings.Join(slices.Compact(terms), ","))
}

// stepText describes a step that is taken, and its risk.
func stepText(s *rollbackItem) (text, risk string) {
	if s.loses() {
		risk = s.Reason
	}
	risk = cmp.Or(s.note, risk)
	value := func(v *string, missing string) string {
		if v == nil {
			return missing
		}
		return *v
	}
	switch metadata.UndoKind(s.Kind) {
	case metadata.UndoSetting:
		return fmt.Sprintf("%s  %s -> %s", s.Field, value(s.Now, "default"), value(s.Before, "default")), risk
	case chronikapi.StepCreateTopic:
		return fmt.Sprintf("create topic (%s)", value(s.Before, "")), risk
	case chronikapi.StepAddPartitions:
		return fmt.Sprintf("partitions  %s -> %s", value(s.Now, "none"), value(s.Before, "none")), risk
	case metadata.UndoACLs, chronikapi.StepCreateACL, chronikapi.StepDeleteACL:
		return fmt.Sprintf("acls  %s -> %s", value(s.Now, "none"), value(s.Before, "none")), risk
	case metadata.UndoReplicas:
		return fmt.Sprintf("replicas  %s -> %s", value(s.Now, "none"), value(s.Before, "none")), risk
	case metadata.UndoDelete:
		return "delete topic", risk
	case metadata.UndoRestore:
		return "restore topic", risk
	case metadata.UndoRecreate:
		return "create topic without its records", risk
	case metadata.UndoRename:
		return fmt.Sprintf("rename topic %s to", value(s.Now, "none")), risk
	}
	return "", ""
}

// notTaken describes a step that is only reported, and the reason.
func notTaken(s *rollbackItem) (text, reason string) {
	if s.Kind == string(metadata.UndoNothing) {
		return s.Field, strings.TrimSuffix(s.Reason, ".")
	}
	return "", ""
}

// raisesRetention reports whether a step sets a longer retention.
func (v *rollbackView) raisesRetention() bool {
	return slices.ContainsFunc(v.doc.Steps, func(s rollbackItem) bool {
		if s.Kind != string(metadata.UndoSetting) || s.loses() || !strings.Contains(s.Field, "retention.") || s.Now == nil {
			return false
		}
		now, err := strconv.ParseInt(*s.Now, 10, 64)
		return err == nil && now >= 0
	})
}

// nameOnly names an entity without its kind if it is a topic or a part of one.
func nameOnly(key string) string {
	kind, name := entityName(key)
	if kind == "topic" || kind == "partition" || kind == "" {
		return name
	}
	return strings.TrimSpace(kind + " " + name)
}

func someNames(names []string, all bool) string {
	const shown = 3
	if all || len(names) <= shown+1 {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more (-o wide lists them)", strings.Join(names[:shown], ", "), len(names)-shown)
}
