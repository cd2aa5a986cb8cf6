package sim

import (
	"github.com/chronik-io/chronik/internal/meta/metalog/core"
)

// commit is one unit of writing. Torn commits do not appear here, because recovery removes them.
type commit struct {
	batch   int64
	frames  []core.Frame
	mark    int64
	damaged bool // unreadable at the next start
	cached  bool // survived a process crash in the page cache, but is not on the disk
	own     bool // contains entries that the node wrote as leader
}

func (c *commit) seal() bool { return len(c.frames) == 0 }

// disk is the metadata directory of one member. The first synced commits are durable, the next one is being written, and later ones are in
// the memory of the process.
type disk struct {
	member  core.Member
	boot    uint64 // durable
	commits []commit
	synced  int
	first   int               // earlier commits were recycled
	images  []*core.ImageFile // newest first, at most two
	staged  *core.ImageFile   // takes effect once a Reset that names it is durable
}

// write adds a batch. If group is set, it joins the last commit that is still waiting.
func (d *disk) write(batch int64, frames []core.Frame, group, own bool) {
	if n := len(d.commits); group && n > d.synced+1 {
		c := &d.commits[n-1]
		c.frames = append(c.frames, frames...)
		c.batch = batch
		c.own = c.own || own
		return
	}
	d.commits = append(d.commits, commit{batch: batch, frames: append([]core.Frame(nil), frames...), mark: -1, own: own})
}

// begin sets the mark of the commit that is being written.
func (d *disk) begin(mark int64) {
	if d.synced < len(d.commits) && d.commits[d.synced].mark < 0 {
		d.commits[d.synced].mark = mark
	}
}

// sync completes the write of one commit.
func (d *disk) sync() (batch int64, ok bool) {
	if d.synced == len(d.commits) {
		return 0, false
	}
	d.synced++
	return d.commits[d.synced-1].batch, true
}

// cutPromises removes everything from the first truncated entry on, promises included, like a log that truncates its files.
func (d *disk) cutPromises(to int64) {
	for i := d.first; i < len(d.commits); i++ {
		for j := range d.commits[i].frames {
			f := &d.commits[i].frames[j]
			if f.Kind == core.FrameEntry && f.Entry.Offset >= to {
				d.commits[i].frames = d.commits[i].frames[:j:j]
				for k := i + 1; k < d.synced; k++ {
					d.commits[k].frames = nil
				}
				return
			}
		}
	}
}

// recover replays the disk as production does. It returns an error if the node would refuse to start.
func (d *disk) recover(founders []core.Member, keep int64, bugs worldBugs) (core.Recovered, error) {
	var meta, staged *core.ImageMeta
	if len(d.images) > 0 {
		meta = &d.images[0].Meta
	}
	if d.staged != nil {
		staged = &d.staged.Meta
	}
	r := core.NewRebuilder(founders, meta, staged, keep)
	mark := int64(0)
	for i := d.first; i < len(d.commits); i++ {
		c := &d.commits[i]
		if c.damaged && d.forgiven(i, bugs) {
			d.cutAt(i)
		}
		if c.damaged {
			n := uint64(1)
			for i+1 < len(d.commits) && d.commits[i+1].damaged {
				i++
				n++
			}
			r.Gap(n)
			continue
		}
		mark = max(mark, c.mark)
		for j := range c.frames {
			if _, err := r.Frame(&c.frames[j]); err != nil {
				return core.Recovered{}, err
			}
		}
		if i%8 == 0 {
			r.Trim(r.Known())
		}
	}
	rec, err := r.Finish(mark)
	if err == nil && r.StagedInForce() {
		d.promote()
	}
	return rec, err
}

// promote makes the staged image the newest image.
func (d *disk) promote() {
	d.images = append([]*core.ImageFile{d.staged}, d.images...)
	d.images = d.images[:min(len(d.images), 2)]
	d.staged = nil
}

// cutAt implements a seeded bug that mistakes damage for a torn write: the log ends there. Promises are kept, so that only the entries are
// missing.
func (d *disk) cutAt(i int) {
	d.commits[i].damaged = false
	for ; i < len(d.commits); i++ {
		c := &d.commits[i]
		kept := make([]core.Frame, 0, len(c.frames))
		for _, f := range c.frames {
			if f.Kind == core.FramePromise || f.Kind == core.FramePeer {
				kept = append(kept, f)
			}
		}
		c.frames = kept
	}
}

// forgiven reports whether a seeded bug mistakes the damage at a commit for a torn write.
func (d *disk) forgiven(i int, bugs worldBugs) bool {
	if bugs&bugTruncateAtDamage != 0 || bugs&bugOwnEntriesForgiven != 0 && d.commits[i].own {
		return true
	}
	if bugs&bugTornDespiteSeal == 0 {
		return false
	}
	for k := i + 1; k < len(d.commits); k++ {
		if !d.commits[k].seal() {
			return false
		}
	}
	return true
}

// crash drops what does not survive the end of the process or, if power is set, a power failure. keep reports whether the commit being
// written was complete.
func (d *disk) crash(power, keep bool, bugs worldBugs) {
	writing := d.synced < len(d.commits) && d.commits[d.synced].mark >= 0
	n := d.synced
	if writing && keep {
		n++
		d.commits[n-1].cached = !power
	}
	clear(d.commits[n:])
	d.commits = d.commits[:n]
	d.synced = n
	if !power {
		return
	}
	// After a power failure, data that was only in the page cache is lost. Recovery rewrites and syncs the last commit before it reports
	// its contents, so no unsynced data remains once a process has started, except with the seeded bug.
	for i := d.first; i < len(d.commits); i++ {
		if !d.commits[i].cached || i == n-1 && writing && keep {
			continue
		}
		if i == len(d.commits)-1 {
			d.commits = d.commits[:i]
			d.synced = i
			break
		}
		d.commits[i].damaged = true
	}
}

// rewrite makes the commits found at a start durable.
func (d *disk) rewrite(bugs worldBugs) {
	if bugs&bugTailNotRewritten != 0 {
		return
	}
	for i := d.first; i < len(d.commits); i++ {
		d.commits[i].cached = false
	}
}

// clone returns a copy of the durable contents, like a backup.
func (d *disk) clone() *disk {
	c := *d
	c.commits = append([]commit(nil), d.commits[:d.synced]...)
	c.images = append([]*core.ImageFile(nil), d.images...)
	return &c
}
