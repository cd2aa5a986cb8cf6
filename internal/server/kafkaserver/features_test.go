package kafkaserver

import (
	"strings"
	"testing"

	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// An UpdateFeatures request succeeds as a whole or changes nothing, and a refusal names the command that works.
func TestUpdateFeaturesIsAtomic(t *testing.T) {
	type levels map[string]int32
	const version, latest = metadata.VersionFeature, metadata.LatestVersion
	for api := range int16(3) {
		s := newStack(t, Limits{})
		c, first := s.dial(t), s.image().Cluster().MetadataVersion
		if first == latest {
			t.Fatal("the cluster is finalized already")
		}
		for _, step := range []struct {
			what    string
			levels  levels
			refused bool
			after   int32
		}{
			{"with a feature that does not exist", levels{version: latest, "streams.version": 1}, true, first},
			{"with another transaction.version", levels{version: latest, transactionFeature: 1}, true, first},
			{"transaction.version alone", levels{transactionFeature: txn.Version}, true, first},
			{"a release of Kafka", levels{version: 30, transactionFeature: txn.Version, "kraft.version": 1}, true, first},
			{"disable a feature that does not exist", levels{"streams.version": 0}, false, first},
			{"share.version alone", levels{"share.version": 1}, true, first},
			{"with the transaction.version that follows", levels{version: latest, transactionFeature: txn.Version}, false, latest},
			{"the transaction.version in force", levels{transactionFeature: txn.Version}, false, latest},
			{"the groups in force", levels{"group.version": 1, "share.version": 1}, false, latest},
			{"disable consumer groups", levels{"group.version": 0}, true, latest},
			{"disable transactions", levels{transactionFeature: 0}, true, latest},
		} {
			req := kmsg.NewPtrUpdateFeaturesRequest()
			for name, level := range step.levels {
				req.FeatureUpdates = append(req.FeatureUpdates, kmsg.UpdateFeaturesRequestFeatureUpdate{Feature: name, MaxVersionLevel: int16(level), UpgradeType: 1})
			}
			resp := c.ask(api, req).(*kmsg.UpdateFeaturesResponse)
			if step.refused && (resp.ErrorCode != kerr.InvalidUpdateVersion.Code || !strings.Contains(*resp.ErrorMessage, "--feature metadata.version=")) {
				t.Errorf("v%d, %s: got %+v, want a refusal with the next command", api, step.what, resp)
			}
			if !step.refused && (resp.ErrorCode != 0 || api < 2 && len(resp.Results) != len(step.levels)) {
				t.Errorf("v%d, %s: got %+v, want success for each feature", api, step.what, resp)
			}
			if got := s.image().Cluster().MetadataVersion; got != step.after {
				t.Fatalf("v%d, %s: metadata.version is %d, want %d", api, step.what, got, step.after)
			}
		}
	}
}
