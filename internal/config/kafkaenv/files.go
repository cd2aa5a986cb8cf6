package kafkaenv

import (
	"fmt"
	"os"
	"path/filepath"
)

// MountedSettings is the file whose settings apache/kafka adds to those of the variables.
const MountedSettings = "/mnt/shared/config/server.properties"

// kafkaFiles are files of which Kafka writes at least one into a log directory when it is formatted or first used. Chronik writes none.
var kafkaFiles = []string{"bootstrap.checkpoint", "__cluster_metadata-0", "recovery-point-offset-checkpoint", "replication-offset-checkpoint"}

// CheckFiles refuses a data directory that holds Kafka's data, before anything is written to it, and a mounted file of settings, which
// may hold security settings. A file that cannot be examined is left to the start, which reports an unusable directory.
func CheckFiles(dataDir, mountedSettings string) error {
	if _, err := os.Stat(mountedSettings); err == nil {
		return fmt.Errorf("%s: %w: the file is not read; move its settings into KAFKA_ variables, and remove the mount", mountedSettings, ErrRefused)
	}
	for _, name := range kafkaFiles {
		if _, err := os.Lstat(filepath.Join(dataDir, name)); err == nil {
			return fmt.Errorf("%s holds data of Kafka (%s), which Chronik cannot read; nothing was changed: mount a new, empty volume, or name another directory in KAFKA_LOG_DIRS",
				dataDir, name)
		}
	}
	return nil
}
