package kafkaserver

import (
	"context"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.ManageBackup), private: true, patience: 20 * time.Second}, (*Server).manageBackup, mirrorResponse)
}

// manageBackup takes, keeps or verifies a backup.
func (s *Server) manageBackup(ctx context.Context, req *chronikapi.ManageBackupRequest) (*chronikapi.ManageBackupResponse, error) {
	if s.deps.Backups == nil {
		return nil, errNoBackups
	}
	return s.deps.Backups.Manage(ctx, req)
}
