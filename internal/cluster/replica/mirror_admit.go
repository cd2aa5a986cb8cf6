package replica

// AdmitMirrored returns why AppendMirrored would refuse n bytes now, or nil. A mirror asks before it fetches them from its source.
func (r *Replica) AdmitMirrored(n int) error { return r.admitCopy(n) }
