package kafkaserver

import (
	"context"
	"fmt"
	"time"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/remote/backup"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.Key(chronikapi.DescribeBackups), private: true, patience: 20 * time.Second}, (*operatorAPIs).describeBackups, mirrorResponse)
	mapErrors(errorMapping{backup.ErrRefused, kerr.InvalidRequest}, errorMapping{backup.ErrUnavailable, kerr.BrokerNotAvailable})
}

// Backups answers the requests about backups while this node is the controller; see backup.Director.
type Backups interface {
	Describe(context.Context, *chronikapi.DescribeBackupsRequest) (*chronikapi.DescribeBackupsResponse, error)
	Manage(context.Context, *chronikapi.ManageBackupRequest) (*chronikapi.ManageBackupResponse, error)
}

var errNoBackups = fmt.Errorf("%w: this server has no backups", kerr.UnsupportedVersion)

// describeBackups lists the backups of this cluster, or those below a URL.
func (h *operatorAPIs) describeBackups(ctx context.Context, req *chronikapi.DescribeBackupsRequest) (*chronikapi.DescribeBackupsResponse, error) {
	if h.backups == nil {
		return nil, errNoBackups
	}
	return h.backups.Describe(ctx, req)
}
