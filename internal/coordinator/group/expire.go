package group

// expire deletes offsets whose retention has expired, and empty groups that have no offsets left. It stops after about maxRecords records
// and reports whether to call it again.
func (m *machine) expire(maxRecords int) (more bool) {
	written, appended := 0, m.appended
	for _, g := range m.groups {
		if written >= maxRecords {
			return m.appended > appended // otherwise nothing can be appended now
		}
		gone := m.expired(g)
		if g.state == Empty && len(g.pending) == 0 && len(gone) == g.countOffsets() {
			written += len(gone) + 1
			m.log.Info("group expired", "group", g.id, "offsets", len(gone))
			m.deleteEmpty(g, m.logExpiry(g.id))
			continue
		}
		if len(gone) == 0 {
			continue
		}
		records := make([]record, 0, len(gone))
		for _, d := range gone {
			records = append(records, record{offsetKey(g.id, d.topic, d.partition), nil})
		}
		written += len(gone)
		m.log.Info("offsets expired", "group", g.id, "offsets", len(gone))
		m.remove(g, records, gone, m.logExpiry(g.id))
	}
	return false
}

func (m *machine) logExpiry(group string) func(error) {
	return func(err error) {
		if err != nil {
			m.log.Warn("cannot expire offsets", "group", group, "error", err)
		}
	}
}

func (g *group) countOffsets() (n int) {
	for _, partitions := range g.offsets {
		n += len(partitions)
	}
	return n
}

// expired returns the offsets whose retention has expired. Retention starts at the commit for simple groups and for topics that no member
// is subscribed to, and otherwise when the last member left. An expiry time given with the commit takes precedence.
func (m *machine) expired(g *group) (gone []deletedOffset) {
	retentionMs := m.cfg.OffsetsRetention.Milliseconds()
	switch {
	case g.state == Empty:
	case g.state == Stable && g.protocolType == consumerProtocol && g.subscribedKnown:
	default:
		return nil
	}
	for topic, partitions := range g.offsets {
		if g.subscribes(topic) {
			continue
		}
		for partition, o := range partitions {
			if m.inTrash(topic, &o) {
				continue
			}
			since := o.commitMs
			if g.state == Empty && g.protocolType != "" {
				since = max(g.sinceMs, o.commitMs)
			}
			over := m.nowMs()-since >= retentionMs
			if o.expireMs >= 0 {
				over = m.nowMs() >= o.expireMs
			}
			if over {
				gone = append(gone, deletedOffset{topic, partition})
			}
		}
	}
	return gone
}
