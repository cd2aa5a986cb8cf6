package chronikapi

import (
	"fmt"
	"reflect"
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/pinned"
)

func TestPinnedMessages(t *testing.T) {
	s := pinned.Open(t)
	for _, m := range messages() {
		typ := reflect.TypeOf(m).Elem()
		for version := range m.MaxVersion() + 1 {
			s.Check(fmt.Sprintf("%s, key %d, version %d", typ.Name(), m.Key(), version), pinned.Codec{Type: typ,
				Encode: func(p any) ([]byte, error) {
					p.(codec).SetVersion(version)
					return p.(codec).AppendTo(nil), nil
				},
				Decode: func(b []byte, p any) error {
					p.(codec).SetVersion(version)
					return p.(codec).ReadFrom(b)
				}})
		}
	}
	s.Values("special values", ClientPrefix, ReasonTag, None, MirrorFromEarliest, MirrorFromLatest, KeptUntilReleased, HiddenPattern)
	s.Values("words of certificates", CertificateNotLoaded, CertificateUnfit, CertificateOtherList)
	s.Values("words of change mirror", MirrorPause, MirrorResume, MirrorRecopy, MirrorDelete)
	s.Values("words of claim store", ClaimRunning, ClaimPlanned, ClaimNeedless, ClaimDone, ClaimReset, ClaimDiscard, ClaimLost, ClaimNewer,
		ClaimUnknown)
	s.Values("words of forget store", ForgetPlanned, ForgetDone)
	s.Values("words of cut over mirror", CutOverPlanned, CutOverWaiting, CutOverGaveUp, CutOverClosing, CutOverDone)
	s.Values("words of latency", LatencyProduce, LatencyFetch, LatencyCommit, LatencySync)
	s.Values("words of manage backup", BackupNow, BackupKeep, BackupVerify)
	s.Values("words of mirror status", MirrorClosing, MirrorHalted, MirrorPaused, MirrorUnknown, MirrorCopying, MirrorFollowing, MirrorPromoted,
		MirrorFailedOver, SourceUnknown, SourceReachable, SourceUnreachable, MirrorGroupEqual, MirrorGroupBehind, MirrorGroupMembers,
		MirrorGroupCommitted)
	s.Values("words of node info", PeerConnected, PeerHalf, PeerRefused, PeerUnreachable, PeerEmpty, PeerBanned, PeerMoved, PeerRefuses,
		PeerSnapshot)
	s.Values("words of restore backup", RestoreDescribe, RestorePlan, RestoreStart, RestoreResume, RestoreCancel, RestoreNone, RestorePlanned,
		RestoreRunning, RestoreFailed, RestoreCancelling, RestoreDone)
	s.Values("words of a restore of topics", RestorePlanTopics, RestoreStartTopics, RestoreResumeTopics, RestoreCancelTopics)
	s.Values("words of store status", StoreNone, StoreNeedsUpgrade, StoreSettingUp, StoreReady, AccessOK, AccessUnknown, AccessSilent,
		AccessNoSection, AccessOtherURL, AccessUnreachable, AccessDenied, AccessNoBucket, AccessNoConditions, AccessNoOwner, AccessNotOwned,
		TopicTiered, TopicBackedUp, TopicExcluded)
	s.Values("words of trouble", TroubleDiskHangs, TroubleNoMetadata, TroubleCutOff, TroubleSlowFollower, TroubleSlowLeader)
	s.Values("tags in Kafka's messages", AllMechanismsTag, commitAgeTag, visibilityTag, storeTag)
	s.Values("lists of apply", ApplyTopics, ApplySettings, ApplyACLs, ApplyQuotas)
	s.Values("steps of apply", StepCreateTopic, StepAddPartitions, StepSetting, StepDeleteTopic,
		StepCreateACL, StepDeleteACL, StepNone)
	s.Values("words of a deletion of a backup", BackupDelete, BackupDeleteAny)
	s.Values("words of a claim of topics in the trash", ClaimLostInTrash)
	s.Values("words of a full store", AccessFull)
	s.Values("words of clocks", TroubleClockWrong, TroubleClocksDiffer, TroubleClockJumped,
		TroubleClockAlone, TroubleLongOff)
	s.Values("words of differences of a mirror", MirrorAccept, AccessOpen, AccessAccepted, AccessWarning)
	s.Values("words of healing", HealingOff, HealingWaits, HealingPrevented, HealingRuns)
}
