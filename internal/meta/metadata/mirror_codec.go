package metadata

// The fields of the events and entities of mirrors, in the order and with the names of the struct tags.

func (e *MirrorCreated) appendFields(w *jsonWriter) { w.object("mirror", e.Mirror.appendFields) }

func (e *MirrorDeleted) appendFields(w *jsonWriter) {
	w.str("name", e.Name)
	w.uuid("mirrorId", e.MirrorID)
}

func (e *MirrorProgressRecorded) appendFields(w *jsonWriter) {
	w.str("name", e.Name)
	w.uuid("mirrorId", e.MirrorID)
	w.object("progress", e.Progress.appendFields)
}

func (e *MirrorRecopyOrdered) appendFields(w *jsonWriter) {
	w.str("name", e.Name)
	w.uuid("mirrorId", e.MirrorID)
	w.str("topic", e.Topic)
}

func (e *MirrorTopicChanged) appendFields(w *jsonWriter) {
	w.str("name", e.Name)
	w.uuid("topicId", e.TopicID)
	w.str("state", string(e.State))
	w.str("kind", string(e.Kind))
	w.bool("force", e.Force)
	w.int("timestampMs", e.TimestampMs)
}

func (e *MirrorHalted) appendFields(w *jsonWriter) {
	appendPartitionName(w, e.Name, e.TopicID, e.Partition)
	w.int("leaderEpoch", int64(e.LeaderEpoch))
	w.object("halt", e.Halt.appendFields)
}

func (e *PartitionCutOver) appendFields(w *jsonWriter) {
	appendPartitionName(w, e.Name, e.TopicID, e.Partition)
	w.int("leaderEpoch", int64(e.LeaderEpoch))
	w.int("offset", e.Offset)
	w.bool("reopen", e.Reopen)
	w.int("timestampMs", e.TimestampMs)
}

func (m *Mirror) entity() record { return newRecord(mirrorKey(m.Name), m.appendFields) }

func (m *Mirror) appendFields(w *jsonWriter) {
	w.str("name", m.Name)
	w.uuid("id", m.ID)
	w.int("createdMs", m.CreatedMs)
	w.strings("bootstrap", m.Bootstrap)
	w.str("sourceClusterId", m.SourceClusterID)
	w.bool("login", m.Login)
	w.strings("topics", m.Topics)
	w.strings("groups", m.Groups)
	w.int("startMs", m.StartMs)
	w.bool("acls", m.ACLs)
	objects(w, "writeDenies", m.WriteDenies, func(w *jsonWriter, a *ACL) {
		a.ACLPattern.append(w)
		appendACLEntry(w, &a.ACLEntry)
	})
	if len(m.Accepted) > 0 {
		w.strings("accepted", m.Accepted)
	}
	w.int("cutOverMs", m.CutOverMs)
	if m.ACLsContinue {
		w.bool("aclsContinue", true)
	}
	w.object("progress", m.Progress.appendFields)
	if len(m.Tier) > 0 {
		w.strings("tier", m.Tier)
	}
}

func (p *MirrorProgress) appendFields(w *jsonWriter) {
	w.int("recordedMs", p.RecordedMs)
	w.int("caughtUpMs", p.CaughtUpMs)
	objects(w, "lagging", p.Lagging, func(w *jsonWriter, l *LaggingTopic) {
		w.uuid("topicId", l.TopicID)
		w.int("caughtUpMs", l.CaughtUpMs)
	})
}

func (m *MirrorMark) entity() record {
	return newRecord(mirrorMarkKey(m.MirrorID, m.Topic), func(w *jsonWriter) {
		w.uuid("mirrorId", m.MirrorID)
		w.str("topic", m.Topic)
		w.bool("recopy", m.Recopy)
	})
}

func (o *MirrorOrigin) appendFields(w *jsonWriter) {
	w.uuid("mirrorId", o.MirrorID)
	w.str("mirrorName", o.MirrorName)
	w.str("sourceName", o.SourceName)
	w.uuid("sourceId", o.SourceID)
}

func (m *TopicMirror) appendFields(w *jsonWriter) {
	m.MirrorOrigin.appendFields(w)
	w.str("state", string(m.State))
	w.str("kind", string(m.Kind))
	w.int("closedMs", m.ClosedMs)
	w.int("cutOverMs", m.CutOverMs)
	if m.Growth != (MirrorGrowth{}) {
		w.object("growth", m.Growth.appendFields)
	}
}

func (h *MirrorHalt) appendFields(w *jsonWriter) {
	w.str("code", string(h.Code))
	w.int("offset", h.Offset)
	w.str("text", h.Text)
	w.int("timestampMs", h.TimestampMs)
}

// appendTo appends the field "mirror" of a partition's record. It takes no callback, which would move the caller's writer to the heap.
func (m *PartitionMirror) appendTo(dst []byte) []byte {
	w := jsonWriter{buf: append(dst, `,"mirror":{`...)}
	w.int("firstEpoch", int64(m.FirstEpoch))
	if m.Halt != nil {
		w.object("halt", m.Halt.appendFields)
	}
	if m.Forced {
		w.bool("forced", true)
	}
	if m.CutOverEpoch != 0 {
		w.int("cutOverEpoch", int64(m.CutOverEpoch))
		w.int("cutOverOffset", m.CutOverOffset)
	}
	if m.Loss != (MirrorLoss{}) {
		w.object("loss", m.Loss.appendFields)
	}
	return append(w.buf, '}')
}

func appendCopiedACL(w *jsonWriter, c *CopiedACL) {
	appendACLEntry(w, &c.ACLEntry)
	w.uuid("mirrorId", c.MirrorID)
}

// mirrorOrigin parses the opening brace and the first fields of the field "mirror" of a topic or of TopicCreated; see fieldReader.
func (r *fieldReader) mirrorOrigin() MirrorOrigin {
	r.begin("mirror")
	return MirrorOrigin{MirrorID: r.uuid("mirrorId"), MirrorName: r.str("mirrorName"), SourceName: r.str("sourceName"), SourceID: r.uuid("sourceId")}
}

func (r *fieldReader) topicMirror() *TopicMirror {
	m := &TopicMirror{MirrorOrigin: r.mirrorOrigin(), State: MirrorState(r.str("state")), Kind: CutOverKind(r.str("kind")),
		ClosedMs: r.long("closedMs"), CutOverMs: r.long("cutOverMs")}
	r.skip('}')
	return m
}

// partitionMirror leaves partitions with a halt or a loss, which are rare, to the general decoder.
func (r *fieldReader) partitionMirror() *PartitionMirror {
	r.begin("mirror")
	m := &PartitionMirror{FirstEpoch: r.int("firstEpoch")}
	if r.has("forced") {
		m.Forced = r.bool("forced")
	}
	if r.has("cutOverEpoch") {
		m.CutOverEpoch, m.CutOverOffset = r.int("cutOverEpoch"), r.long("cutOverOffset")
	}
	r.skip('}')
	return m
}
