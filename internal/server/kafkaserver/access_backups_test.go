package kafkaserver

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestRightsOnBackups(t *testing.T) {
	s := serverWithMirror(t)
	requests := []kmsg.Request{&chronikapi.DescribeBackupsRequest{}, &chronikapi.ManageBackupRequest{}, &chronikapi.DescribeBackupsRequest{From: "/x"},
		&chronikapi.ManageBackupRequest{From: "/x"}, &chronikapi.ManageBackupRequest{Action: chronikapi.BackupDelete},
		&chronikapi.ManageBackupRequest{Action: chronikapi.BackupDeleteAny}, &chronikapi.ClaimStoreRequest{Forget: true, ValidateOnly: true}}
	s.allow(t, "User:anna", metadata.OpDescribe, metadata.ACLCluster, metadata.ClusterResource)
	s.allow(t, "User:ben", metadata.OpAll, metadata.ACLCluster, metadata.ClusterResource)
	s.allow(t, "User:ben", metadata.OpDescribe, metadata.ACLTopic, "orders")
	for allowed, principal := range map[int]string{0: "User:nobody", 1: "User:anna", 2: "User:ben", len(requests): "User:root"} {
		for i, req := range requests {
			if err := s.mirrorVerdict(principal, req).err; (err == nil) != (i < allowed) {
				t.Errorf("%s, %+v: %v", principal, req, err)
			}
		}
	}
	gaps := func() []chronikapi.BackupGap { return []chronikapi.BackupGap{{Topic: "secret"}, {Topic: "orders"}} }
	for i, resp := range []kmsg.Response{
		&chronikapi.DescribeBackupsResponse{Backups: []chronikapi.BackupInfo{{Gaps: gaps()}}, Running: chronikapi.BackupProgress{Waiting: gaps()}},
		&chronikapi.ManageBackupResponse{Backup: chronikapi.BackupInfo{Gaps: gaps()}, Running: chronikapi.BackupProgress{Waiting: gaps()},
			Damage: []chronikapi.BackupDamage{{Topic: "secret"}, {Topic: "orders"}}},
	} {
		s.mirrorVerdict("User:ben", requests[i]).amend(resp)
		if text := fmt.Sprint(resp); strings.Contains(text, "secret") || strings.Count(text, "orders") != 2+i {
			t.Error(text)
		}
	}
}
