package metaclient

import (
	"context"

	"github.com/chronik-io/chronik/internal/chronikapi"
)

// RestoreBackup plans, begins, describes, resumes or cancels the restore of a backup.
func (c *Client) RestoreBackup(ctx context.Context, req *chronikapi.RestoreBackupRequest) (*chronikapi.RestoreBackupResponse, error) {
	resp, err := c.control(ctx, "restore", req)
	if err != nil {
		return nil, err
	}
	r := resp.(*chronikapi.RestoreBackupResponse)
	return r, refusal(r.ErrorCode, r.ErrorMessage)
}
