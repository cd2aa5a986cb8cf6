package metadata

func init() {
	register[StoreCreated]()
	register[StoreSwept]()
	register[HeadsCommitted]()
	register[BackupCommitted]()
	register[BackupKept]()
	register[BackupsExpired]()
	register[BackupDeleted]()
}

func (*StoreCreated) Type() string    { return "StoreCreated" }
func (*StoreSwept) Type() string      { return "StoreSwept" }
func (*HeadsCommitted) Type() string  { return "HeadsCommitted" }
func (*BackupCommitted) Type() string { return "BackupCommitted" }
func (*BackupKept) Type() string      { return "BackupKept" }
func (*BackupsExpired) Type() string  { return "BackupsExpired" }
func (*BackupDeleted) Type() string   { return "BackupDeleted" }

func (*StoreCreated) Version() int    { return 1 }
func (*StoreSwept) Version() int      { return 1 }
func (*HeadsCommitted) Version() int  { return 1 }
func (*BackupCommitted) Version() int { return 1 }
func (*BackupKept) Version() int      { return 1 }
func (*BackupsExpired) Version() int  { return 1 }
func (*BackupDeleted) Version() int   { return 1 }

func (*StoreCreated) Key() string      { return keyStore }
func (*StoreSwept) Key() string        { return keySweep }
func (*HeadsCommitted) Key() string    { return keyHeads }
func (e *BackupCommitted) Key() string { return backupKey(e.Backup.Number) }
func (e *BackupKept) Key() string      { return backupKey(e.Number) }
func (*BackupsExpired) Key() string    { return keyBackups }
func (e *BackupDeleted) Key() string   { return backupKey(e.Number) }

func (*StoreCreated) since() int32    { return StoreVersion }
func (*StoreSwept) since() int32      { return StoreVersion }
func (*HeadsCommitted) since() int32  { return StoreVersion }
func (*BackupCommitted) since() int32 { return StoreVersion }
func (*BackupKept) since() int32      { return StoreVersion }
func (*BackupsExpired) since() int32  { return StoreVersion }
func (*BackupDeleted) since() int32   { return BackupDeletionVersion }

func (e *StoreCreated) appendFields(w *jsonWriter)    { w.tagged(e) }
func (e *StoreSwept) appendFields(w *jsonWriter)      { w.tagged(e) }
func (e *BackupCommitted) appendFields(w *jsonWriter) { w.tagged(e) }
func (e *BackupKept) appendFields(w *jsonWriter)      { w.tagged(e) }
func (e *BackupsExpired) appendFields(w *jsonWriter)  { w.tagged(e) }
func (e *BackupDeleted) appendFields(w *jsonWriter)   { w.tagged(e) }

// IsRoutineType reports whether events of a type are routine work of the store: heads, backups and sweeps. Tools hide these by default (S1).
func IsRoutineType(name string) bool {
	switch name {
	case "HeadsCommitted", "BackupCommitted", "BackupsExpired", "StoreSwept":
		return true
	}
	return false
}

// EventType returns the type of an encoded event, or "". Like EventAuthor, it does not decode the event.
func EventType(b []byte) string {
	h, err := cutHeader(b)
	if err != nil {
		return ""
	}
	return string(h.name)
}

// ListedKeys returns the keys of the heads or backups that an event lists, for which its own key stands.
func ListedKeys(ev Event) []string {
	var keys []string
	switch ev := ev.(type) {
	case *HeadsCommitted:
		for i := range ev.Heads {
			keys = append(keys, headKey(ev.Heads[i].TopicID, ev.Heads[i].Partition))
		}
	case *BackupsMarked:
		for _, m := range ev.Marks {
			keys = append(keys, backupKey(m.Number))
		}
	case *BackupsExpired:
		for _, n := range ev.Numbers {
			keys = append(keys, backupKey(n))
		}
	}
	return keys
}
