package kafkaserver

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.ManageBackup), private: true, patience: 20 * time.Second}, (*operatorAPIs).manageBackup, mirrorResponse)
}

// manageBackup takes, keeps, verifies or deletes a backup.
func (h *operatorAPIs) manageBackup(ctx context.Context, req *chronikapi.ManageBackupRequest) (*chronikapi.ManageBackupResponse, error) {
	if h.backups == nil {
		return nil, errNoBackups
	}
	return h.backups.Manage(ctx, req)
}
