package metaclient

import (
	"context"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// DescribeBackups lists the backups of the cluster, or those below a URL.
func (c *Client) DescribeBackups(ctx context.Context, req chronikapi.DescribeBackupsRequest) (*chronikapi.DescribeBackupsResponse, error) {
	resp, err := c.control(ctx, "list the backups", &req)
	if err != nil {
		return nil, err
	}
	r := resp.(*chronikapi.DescribeBackupsResponse)
	return r, refusal(r.ErrorCode, r.ErrorMessage)
}

// ManageBackup asks once to take, keep, verify or delete a backup, and returns how far the job has come.
func (c *Client) ManageBackup(ctx context.Context, req chronikapi.ManageBackupRequest) (*chronikapi.ManageBackupResponse, error) {
	what := req.Action + " the backup"
	if req.Action == chronikapi.BackupNow {
		what = "take a backup"
	} else if req.Action == chronikapi.BackupDeleteAny {
		what = "delete the backup"
	}
	resp, err := c.control(ctx, what, &req)
	if err != nil {
		return nil, err
	}
	r := resp.(*chronikapi.ManageBackupResponse)
	return r, refusal(r.ErrorCode, r.ErrorMessage)
}
