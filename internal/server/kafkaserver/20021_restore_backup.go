package kafkaserver

import (
	"context"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.RestoreBackup), private: true, patience: 55 * time.Second}, (*operatorAPIs).restoreBackup, mirrorResponse)
}

// Restores answers the requests about restores while this node is the controller; see restore.Director.
type Restores interface {
	Answer(context.Context, *chronikapi.RestoreBackupRequest) (*chronikapi.RestoreBackupResponse, error)
}

// restoreBackup plans, begins, describes, resumes or cancels the restore of a backup (S17).
func (h *operatorAPIs) restoreBackup(ctx context.Context, req *chronikapi.RestoreBackupRequest) (*chronikapi.RestoreBackupResponse, error) {
	if h.restores == nil {
		return nil, fmt.Errorf("%w: this server cannot restore backups", kerr.UnsupportedVersion)
	}
	return h.restores.Answer(ctx, req)
}

// checkRestoreBackup requires a super user: a restore creates users and ACLs, and no ACL here covers another cluster's topics.
func checkRestoreBackup(x *access, req kmsg.Request) verdict {
	v := checkCreateMirror(x, req)
	if v.err != nil {
		v.err = &noRestores{x.client.Principal}
	}
	return v
}

// noRestores is the error of checkRestoreBackup.
type noRestores struct{ principal string }

func (e *noRestores) Error() string {
	return fmt.Sprintf("only a super user may restore a backup, and %s is not one", e.principal)
}

// Unwrap returns Kafka's error.
func (e *noRestores) Unwrap() error { return kerr.ClusterAuthorizationFailed }
