package metadata

import "strings"

func init() {
	register[StoreCreated]()
	register[StoreSwept]()
	register[HeadsCommitted]()
	register[BackupCommitted]()
	register[BackupKept]()
	register[BackupsExpired]()
}

func (*StoreCreated) Type() string    { return "StoreCreated" }
func (*StoreSwept) Type() string      { return "StoreSwept" }
func (*HeadsCommitted) Type() string  { return "HeadsCommitted" }
func (*BackupCommitted) Type() string { return "BackupCommitted" }
func (*BackupKept) Type() string      { return "BackupKept" }
func (*BackupsExpired) Type() string  { return "BackupsExpired" }

func (*StoreCreated) Version() int    { return 1 }
func (*StoreSwept) Version() int      { return 1 }
func (*HeadsCommitted) Version() int  { return 1 }
func (*BackupCommitted) Version() int { return 1 }
func (*BackupKept) Version() int      { return 1 }
func (*BackupsExpired) Version() int  { return 1 }

func (*StoreCreated) Key() string      { return keyStore }
func (*StoreSwept) Key() string        { return keySweep }
func (*HeadsCommitted) Key() string    { return keyHeads }
func (e *BackupCommitted) Key() string { return backupKey(e.Backup.Number) }
func (e *BackupKept) Key() string      { return backupKey(e.Number) }
func (*BackupsExpired) Key() string    { return keyBackups }

func (*StoreCreated) since() int32    { return StoreVersion }
func (*StoreSwept) since() int32      { return StoreVersion }
func (*HeadsCommitted) since() int32  { return StoreVersion }
func (*BackupCommitted) since() int32 { return StoreVersion }
func (*BackupKept) since() int32      { return StoreVersion }
func (*BackupsExpired) since() int32  { return StoreVersion }

func (e *StoreCreated) appendFields(w *jsonWriter)    { w.tagged(e) }
func (e *StoreSwept) appendFields(w *jsonWriter)      { w.tagged(e) }
func (e *BackupCommitted) appendFields(w *jsonWriter) { w.tagged(e) }
func (e *BackupKept) appendFields(w *jsonWriter)      { w.tagged(e) }
func (e *BackupsExpired) appendFields(w *jsonWriter)  { w.tagged(e) }

// IsRoutine reports whether an event is routine work of the store: heads, backups and sweeps. Tools hide these by default (S1).
func IsRoutine(ev Event) bool {
	switch ev.(type) {
	case *HeadsCommitted, *BackupCommitted, *BackupsExpired, *StoreSwept:
		return true
	}
	return false
}

// IsRoutineKey reports whether routine events change the entity with the key.
func IsRoutineKey(key string) bool {
	return key == keyStore || key == keySweep || strings.HasPrefix(key, headPrefix) || strings.HasPrefix(key, backupPrefix)
}
