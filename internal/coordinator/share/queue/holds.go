package queue

// Holds reports whether a member has locked any record.
func (p *Partition) Holds(member string) bool {
	for i := range p.runs {
		if r := &p.runs[i]; r.state == Acquired && r.member == member {
			return true
		}
	}
	return false
}

// Full reports whether the end offset cannot move until records are done (Q4).
func (p *Partition) Full() bool { return p.room() <= 0 }
