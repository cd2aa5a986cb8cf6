package peer

import (
	"testing"

	"github.com/chronik-io/chronik/internal/testkit/pinned"
)

func TestPinnedMessages(t *testing.T) {
	s := pinned.Open(t)
	pinned.JSON[greeting](s, "greeting")
	s.Values("methods", MethodHeartbeat, MethodSuspect, MethodISR, MethodAlive, MethodFollows, MethodOther, MethodRegister, MethodForward,
		MethodResign, MethodApplied, MethodCompare, MethodHandOver, MethodUsage, MethodMarkers, MethodTransaction, MethodReach, MethodLogEnd,
		MethodSurvey, MethodOffsets, MethodOrdered, MethodBatch, MethodShareState, MethodSearch, MethodMirrorState, MethodMirrorStart,
		MethodMirrorEvent, MethodMirrorProbe, MethodCopyOffsets, MethodCheckpoint, MethodHeads, MethodBackup, MethodStoreState, MethodRestore,
		MethodClaim, MethodFound, MethodMend)
	s.Values("refusals", RefusedVersion, RefusedCluster, RefusedGenesis, RefusedNode, RefusedDisk, RefusedMetadata, RefusedBoot, RefusedClass,
		RefusedIdentity, RefusedRemoved, RefusedSuperseded, RefusedMoved, RefusedSnapshot)
	s.Values("handshake", handshakeMagic, ProtocolVersion, ClassControl, ClassLive, ClassCatchUp, ClassInspect)
	s.Values("frames", framePing, framePong, frameRequest, frameResponse, FrameMetalog, FrameHeartbeat, FrameOther, flagError, flagNoHandler,
		flagBusy)
	frame := append(make([]byte, frameHeader), "payload"...)
	seal(frame, 1, 2, 3, 4)
	s.Values("bytes of a frame", frame)
}
