package top

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/tools/cli"
	"github.com/chronik-io/chronik/internal/tools/metaclient"
)

type clientRow = metaclient.ClientRates

// clientPane is the state of the screen of clients. Like records, they are read only while they are on the screen.
type clientPane struct {
	list[clientRow]
	wanted        watches // nil if there is no cluster to read
	watch         watch   // its number is 1 while the screen is displayed
	shown, newest *clientsMsg
}

// clientsMsg is the answer to a watch.
type clientsMsg struct {
	watch watch
	list  *metaclient.ClientList // nil with err
	err   error
}

func newClientPane() clientPane {
	by := func(name string, value func(clientRow) float64) order[clientRow] {
		return order[clientRow]{name, func(a, b clientRow) int { return cmp.Compare(value(b), value(a)) }}
	}
	return clientPane{list: list[clientRow]{name: func(r *clientRow) string { return fmt.Sprintf("%q %q %q %t", r.User, r.ClientID, r.Address, r.Others) },
		orders: []order[clientRow]{by("load", func(r clientRow) float64 { return r.Weight }), by("bytes in", func(r clientRow) float64 { return r.In }),
			by("bytes out", func(r clientRow) float64 { return r.Out }), by("requests", func(r clientRow) float64 { return r.Requests }),
			by("errors", func(r clientRow) float64 { return r.Errors }), by("throttling", func(r clientRow) float64 { return r.Throttled })}}}
}

// readClients reads the clients at each interval while they are watched. It returns when ctx is done.
func readClients(ctx context.Context, client *metaclient.Client, interval time.Duration, wanted watches, emit func(clientsMsg)) {
	for w := (watch{}); ctx.Err() == nil; {
		var again <-chan time.Time
		if begin := time.Now(); w.number != 0 {
			msg := askForClients(ctx, client, w)
			emit(msg)
			if again = time.After(restFor(interval, time.Since(begin))); metaclient.Code(msg.err) == cli.ExitDenied {
				again = time.After(deniedRest)
			}
		}
		select {
		case w = <-wanted:
		case <-again:
		case <-ctx.Done():
		}
	}
}

func askForClients(ctx context.Context, client *metaclient.Client, w watch) clientsMsg {
	ctx, cancel := context.WithTimeout(ctx, 2*partTimeout)
	defer cancel()
	list, err := client.Clients(ctx, w.topic)
	return clientsMsg{w, list, err}
}

// topicClients shows the clients of the open or selected topic.
func (m *model) topicClients() {
	if r := m.topicList.current(); m.item != "" {
		m.visit(screenClients, m.item, filter{})
	} else if r != nil {
		m.visit(screenClients, r.Name, filter{})
	}
}

// refreshClients tells the reader what is on the screen, if that has changed, and lists the clients that the filter selects.
func (m *model) refreshClients() {
	p, w := &m.clients, watch{}
	if m.screen == screenClients && m.asOf < 0 {
		w = watch{m.item, 1}
	}
	if w != p.watch {
		if p.watch, p.shown, p.selected = w, nil, ""; p.wanted != nil {
			p.newest = nil
			p.wanted.put(w)
		}
	}
	if p.newest != nil && p.newest.watch == w && (p.shown == nil || !m.paused) {
		p.shown = p.newest
	}
	var rows []clientRow
	if p.shown != nil && p.shown.list != nil {
		rows = slices.DeleteFunc(slices.Clone(p.shown.list.Clients), func(r clientRow) bool {
			topics := ""
			for _, t := range r.Topics {
				topics += t.Name + "\n"
			}
			return !m.filter.matchRow(strings.Join([]string{r.User, r.ClientID, r.Address, r.Software, topics}, "\n"), "topic", topics)
		})
	}
	p.show(rows)
}

// clientCommand returns the command that limits the selected client.
func (m *model) clientCommand() cli.Command {
	if r := m.clients.current(); r != nil {
		if limit, ok := r.Limit(); ok {
			return limit
		}
	}
	return cli.Ctl("client list")
}

var clientTable = []column{{title: "USER", width: 10, name: true, priority: 1}, {title: "CLIENT ID", width: 14, name: true, grow: true, most: 48},
	{title: "ADDRESS", width: 15, name: true, priority: 2}, {title: "IN/S", width: 8, right: true}, {title: "OUT/S", width: 8, right: true},
	{title: "REQ/S", width: 6, right: true, priority: 3}, {title: "ERR/S", width: 6, right: true, priority: 5}, {title: "THROTTLED", width: 9, right: true, priority: 4},
	{title: "TOPICS", width: 24, priority: 6}, {title: "SOFTWARE", width: 24, priority: 7}}

// clientsView shows the clients, what the list lacks, and more about the selected one.
func (m *model) clientsView(t theme, width, height int) []string {
	p, title := &m.clients, "CLIENTS"
	if m.item != "" {
		title += " OF " + printable(m.item)
	}
	out := []string{t.section(title, p.note()+m.hint(t, "! quota"), width)}
	say := func(st style, texts ...string) {
		for _, text := range texts {
			for _, line := range wrapWords(printable(text), width-1) {
				out = append(out, " "+st.Render(line))
			}
		}
	}
	switch {
	case m.asOf >= 0 || m.snap.Replay:
		say(t.dim, "clients are shown only live")
	case p.shown == nil:
		say(t.dim, "reading")
	case p.shown.err != nil:
		say(t.bad, t.glyphs.bad+" "+p.shown.err.Error())
	default:
		for _, missing := range p.shown.list.Missing {
			say(t.warn, t.glyphs.warn+" "+missing)
		}
		if say(t.dim, p.shown.list.Notes...); p.size() == 0 {
			say(t.dim, m.nothing("no clients"))
		}
	}
	if p.size() == 0 {
		return out
	}
	const below = 4
	shown, at := p.window(height - len(out) - 1 - below)
	var rows [][]cell
	for _, r := range shown {
		user, id, address, topics, throttled := r.Texts()
		rows = append(rows, []cell{{printable(user), t.plain}, {printable(id), t.title}, {printable(address), t.plain}, {cli.Bytes(int64(r.In)), t.plain},
			{cli.Bytes(int64(r.Out)), t.plain}, {cli.Rate(r.Requests), t.plain}, {cli.Rate(r.Errors), t.plain}, {throttled, t.plain}, {printable(topics), t.plain},
			{printable(r.Software), t.dim}})
	}
	out = append(append(out, t.table(clientTable, rows, width, at)...), "")
	r := p.current()
	_, id, _, topics, _ := r.Texts()
	out = append(out, t.section(cutMiddle(printable(id), width/2), printable(r.Software), width))
	say(t.plain, "topics: "+topics, fmt.Sprintf("%s new connections/s, %s errors/s %s", cli.Rate(r.Connections), cli.Rate(r.Errors), r.LastError))
	return out
}
