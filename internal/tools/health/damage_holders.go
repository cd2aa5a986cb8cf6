package health

import (
	"fmt"
	"slices"
	"strings"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/tools/cli"
)

// maxTopicName is the length of the longest name of a topic.
const maxTopicName = 249

// HolderAdvice returns a line for each holder of a partition's damaged offsets, with the command that gets
// the records from it. Status and the plan of a discard both show these lines.
func HolderAdvice(topic string, partition int32, holders chronikapi.Holders) (lines []string) {
	var distinct []chronikapi.Holding // without offsets
	ranges := map[chronikapi.Holding][]chronikapi.DamagedRange{}
	for _, h := range holders.Holdings {
		if h.State == chronikapi.HoldingSupplies || h.State == chronikapi.HoldingSoon {
			continue
		}
		r := chronikapi.DamagedRange{From: h.From, To: h.To}
		h.From, h.To = 0, 0
		if ranges[h] == nil {
			distinct = append(distinct, h)
		}
		ranges[h] = append(ranges[h], r)
	}
	for _, h := range distinct {
		var texts []string
		for _, r := range ranges[h] {
			texts = append(texts, fmt.Sprintf("%d to %d", r.From, r.To-1))
		}
		offsets := fmt.Sprintf("offsets %s of %s-%d", some(texts), topic, partition)
		if h.Note != "" {
			offsets += " (" + h.Note + ")"
		}
		var line string
		switch h.State {
		case chronikapi.HoldingHas:
			h.From, h.To = ranges[h][0].From, ranges[h][len(ranges[h])-1].To
			recopy := h.Recopy && holders.Remedy == chronikapi.RemedyRecopy
			line = fmt.Sprintf("%s has %s; %s", holderName(h), offsets, howToGet(h, topic, partition, recopy))
		case chronikapi.HoldingDamaged:
			line = fmt.Sprintf("%s should have %s, but is damaged there too", holderName(h), offsets)
		default:
			line = fmt.Sprintf("%s could not be checked for %s: %s", holderName(h), offsets, howToCheck(h))
		}
		lines = append(lines, cli.Printable(line))
	}
	return lines
}

func holderName(h chronikapi.Holding) string {
	switch {
	case h.Holder == chronikapi.HolderReplica:
		return "node " + h.Name
	case h.Holder == chronikapi.HolderSource:
		return "the source of mirror " + h.Name
	case h.Holder == chronikapi.HolderBackup && h.Name == "":
		return "the backups"
	case h.Holder == chronikapi.HolderBackup:
		return "backup " + h.Name
	case h.Holder == chronikapi.HolderUpload:
		return "the upload for the next backup"
	}
	return "the object store"
}

// howToGet returns how an operator gets the records of a holding.
func howToGet(h chronikapi.Holding, topic string, partition int32, recopy bool) string {
	switch {
	case recopy:
		return "copy the topic again: " + cli.Ctl("mirror recopy", topic).String()
	case h.Holder == chronikapi.HolderSource:
		consume := cli.Ctl("consume", h.Topic).With("-p", partition).With("-o", fmt.Sprintf("%d:%d", h.From, h.To))
		// With -b before the command, the flags that reach this cluster are not added.
		program, rest, _ := strings.Cut(consume.String(), " ")
		return fmt.Sprintf("read them there: %s -b %s %s", program, cli.Quote(h.Address), rest)
	case h.Holder == chronikapi.HolderUpload:
		return "first take a backup, from which they can be restored even if it is incomplete: chronikctl backup now"
	case h.Holder == chronikapi.HolderBackup:
		suffix := "-backup-" + h.Name
		as := h.Topic[:max(min(len(h.Topic), maxTopicName-len(suffix)), 0)] + suffix
		return "restore them beside the topic first: " + cli.Ctl("backup restore", h.Name).With("--topic", h.Topic).With("--as", as).String()
	}
	return "it serves them once uploads work, and the local copy can be released: chronikctl store status"
}

func howToCheck(h chronikapi.Holding) string {
	switch {
	case h.Holder == chronikapi.HolderReplica:
		return "see its log, and chronikctl partition status"
	case h.Holder == chronikapi.HolderSource:
		return cli.Ctl("mirror status").With("--mirror", h.Name).String()
	case h.Holder == chronikapi.HolderBackup && h.Note != "":
		return "chronikctl backup list"
	}
	return "chronikctl store status"
}

// awaitedHolders returns the advice for a leader that waits for the answer of a replica or of the store.
func awaitedHolders(p *Partition, d chronikapi.DamagedReplica) []string {
	steps := HolderAdvice(p.Topic, p.Partition, d.Holders)
	store := slices.ContainsFunc(d.Holders.Holdings, func(h chronikapi.Holding) bool {
		return h.Holder == chronikapi.HolderStore && h.State == chronikapi.HoldingUnknown
	})
	if store && d.Trimmable {
		end := d.Ranges[len(d.Ranges)-1].To
		trim := cli.Ctl("topic trim", fmt.Sprintf("%s:%d", p.Topic, p.Partition)).With("--before", end)
		steps = append(steps, fmt.Sprintf("if the store is gone for good, give up all records before offset %d: %s", end, trim))
	}
	return steps
}
