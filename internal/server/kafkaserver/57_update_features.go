package kafkaserver

import (
	"context"
	"fmt"
	"slices"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	registerAdmin(&api{key: kmsg.UpdateFeatures, min: 0, max: 2}, (*adminAPIs).updateFeatures, (*adminAPIs).updateFeaturesResponse)
}

// updateFeatures finalizes the metadata.version, which can only increase. Other features are accepted only at the level that they will have
// afterwards. As in Kafka, if one update is refused, nothing changes: finalizing cannot be undone.
func (h *adminAPIs) updateFeatures(ctx context.Context, req *kmsg.UpdateFeaturesRequest) (struct{}, error) {
	version, finalize := h.image().Cluster().MetadataVersion, false
	for _, f := range req.FeatureUpdates {
		if f.Feature == metadata.VersionFeature {
			version, finalize = int32(f.MaxVersionLevel), true
		}
	}
	if version > metadata.LatestVersion { // Kafka's levels, which kafka-features.sh --release-version sends, begin at 7
		return struct{}{}, refuseFeature("This release has no metadata.version %d: its levels are not those of Kafka's releases.", version)
	}
	for _, f := range req.FeatureUpdates {
		derived := slices.IndexFunc(derivedFeatures, func(d derivedFeature) bool { return d.name == f.Feature })
		switch level := int32(f.MaxVersionLevel); {
		case f.Feature == metadata.VersionFeature:
		case derived >= 0:
			if level != derivedFeatures[derived].at(version) {
				return struct{}{}, refuseFeature("%s follows the metadata.version and cannot be set by itself.", f.Feature)
			}
		case level != 0:
			return struct{}{}, refuseFeature("This cluster has no feature %s.", f.Feature)
		}
	}
	if !finalize {
		return struct{}{}, nil
	}
	return struct{}{}, h.controller.FinalizeVersion(ctx, version, req.ValidateOnly)
}

// refuseFeature returns a refusal that ends with the command that finalizes an upgrade.
func refuseFeature(format string, args ...any) error {
	next := fmt.Sprintf(" To finalize an upgrade: kafka-features.sh upgrade --feature metadata.version=%d", metadata.LatestVersion)
	return &controller.Refusal{Reason: controller.ErrInvalidVersion, Message: fmt.Sprintf(format, args...) + next}
}

func (h *adminAPIs) updateFeaturesResponse(req *kmsg.UpdateFeaturesRequest, _ struct{}, err error) kmsg.Response {
	resp := kmsg.NewPtrUpdateFeaturesResponse()
	resp.ErrorCode, resp.ErrorMessage = errorCode(err), refusalText(err)
	if err != nil {
		return resp
	}
	for _, f := range req.FeatureUpdates { // not encoded from version 2 on
		r := kmsg.NewUpdateFeaturesResponseResult()
		r.Feature = f.Feature
		resp.Results = append(resp.Results, r)
	}
	return resp
}
