package kafkaserver

import (
	"errors"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// backupChecks are part of checks.
func backupChecks() map[kmsg.Key]check {
	return map[kmsg.Key]check{
		kmsg.Key(chronikapi.ClaimStore):      all(onCluster(metadata.OpAlter), on(checkClaimStore)),
		kmsg.Key(chronikapi.DescribeBackups): all(onCluster(metadata.OpDescribe), on(checkDescribeBackups)),
		kmsg.Key(chronikapi.ManageBackup):    all(onCluster(metadata.OpAlter), on(checkManageBackup)),
		kmsg.Key(chronikapi.RestoreBackup):   checkRestoreBackup,
		kmsg.Key(chronikapi.DescribeStore):   all(onCluster(metadata.OpDescribe), on(checkDescribeStore)),
	}
}

// refuseURL requires a super user for a URL: a node reads it with its own credentials, and no ACL here covers another cluster's topics.
func (x *access) refuseURL(url string) error {
	if url == "" {
		return nil
	}
	return x.requireSuperUser("name the URL of a store")
}

func (x *access) requireSuperUser(action string) error {
	err := checkCreateMirror(x, nil).err
	if denied := (*noSuperUser)(nil); errors.As(err, &denied) {
		return &superUsersOnly{action, denied.principal}
	}
	return err
}

// superUsersOnly is the error of requireSuperUser.
type superUsersOnly struct{ action, principal string }

func (e *superUsersOnly) Error() string {
	return fmt.Sprintf("only a super user may %s, and %s is not one", e.action, e.principal)
}

// Unwrap returns Kafka's error.
func (e *superUsersOnly) Unwrap() error { return kerr.ClusterAuthorizationFailed }

// checkDescribeBackups leaves out the topics that the client may not describe. The counts stay.
func checkDescribeBackups(x *access, req *chronikapi.DescribeBackupsRequest) verdict {
	return verdict{err: x.refuseURL(req.From), amend: func(r kmsg.Response) {
		resp := r.(*chronikapi.DescribeBackupsResponse)
		x.hideGaps(&resp.Running.Waiting)
		for i := range resp.Backups {
			b := &resp.Backups[i]
			x.hideGaps(&b.Gaps)
			b.Saved = slices.DeleteFunc(b.Saved, func(t chronikapi.SavedTopic) bool { return x.hides(metadata.ACLTopic, t.Name) })
			for j, t := range b.DeletedTopics {
				if x.hides(metadata.ACLTopic, t.Name) {
					b.DeletedTopics[j].Name = ""
				}
			}
		}
	}}
}

func checkClaimStore(x *access, req *chronikapi.ClaimStoreRequest) verdict {
	if req.Forget { // it may have the last copy of any topic
		return verdict{err: x.requireSuperUser("give up the store")}
	}
	return verdict{}
}

func checkManageBackup(x *access, req *chronikapi.ManageBackupRequest) verdict {
	if req.Action == chronikapi.BackupDelete || req.Action == chronikapi.BackupDeleteAny { // it may be the last copy of any topic
		return verdict{err: x.requireSuperUser("delete a backup")}
	}
	return verdict{err: x.refuseURL(req.From), amend: func(r kmsg.Response) {
		resp := r.(*chronikapi.ManageBackupResponse)
		x.hideGaps(&resp.Running.Waiting)
		x.hideGaps(&resp.Backup.Gaps)
		resp.Damage = slices.DeleteFunc(resp.Damage, func(d chronikapi.BackupDamage) bool { return d.Topic != "" && x.hides(metadata.ACLTopic, d.Topic) })
	}}
}

func (x *access) hideGaps(gaps *[]chronikapi.BackupGap) {
	*gaps = slices.DeleteFunc(*gaps, func(g chronikapi.BackupGap) bool { return x.hides(metadata.ACLTopic, g.Topic) })
}
