package kafkaenv

import (
	"fmt"
	"os"
	"path/filepath"
)

// kafkaFiles are files of which Kafka writes at least one into a log directory when it is formatted or first used. Chronik writes none.
var kafkaFiles = []string{"bootstrap.checkpoint", "__cluster_metadata-0", "recovery-point-offset-checkpoint", "replication-offset-checkpoint"}

// CheckFiles refuses a data directory that holds Kafka's data, before anything is written to it. A file that cannot be examined is left
// to the start, which reports an unusable directory.
func CheckFiles(dataDir string) error {
	for _, name := range kafkaFiles {
		if _, err := os.Lstat(filepath.Join(dataDir, name)); err == nil {
			return kafkaDataError(dataDir, name)
		}
	}
	return nil
}

func kafkaDataError(dir, file string) error {
	return fmt.Errorf("%s holds data of Kafka (%s), which Chronik cannot read; nothing was changed: mount a new, empty volume, or name another directory in KAFKA_LOG_DIRS", dir, file)
}
