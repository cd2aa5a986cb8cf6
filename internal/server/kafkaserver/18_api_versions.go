package kafkaserver

import (
	"regexp"

	"github.com/chronik-io/chronik/internal/chronikapi"
	"github.com/chronik-io/chronik/internal/coordinator/txn"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

func init() {
	register(&api{key: kmsg.ApiVersions, min: 0, max: 4}, (*Server).handleAPIVersions)
}

// transactionFeature tells clients which transaction protocol to use.
const transactionFeature = "transaction.version"

// derivedFeature is a feature of Kafka that follows the metadata.version and cannot be set directly.
type derivedFeature struct {
	name  string
	level int32
	since int32 // the first metadata.version with that level; before, the level is 0
}

var derivedFeatures = []derivedFeature{
	{transactionFeature, txn.Version, txn.MetadataVersion},
	{"group.version", 1, metadata.ConsumerGroupVersion},
	{"share.version", 1, metadata.ShareGroupVersion},
}

// at returns the level of the feature at a metadata.version.
func (f derivedFeature) at(metadataVersion int32) int32 {
	if metadataVersion < f.since {
		return 0
	}
	return f.level
}

// softwareName is Kafka's rule for the name and version of client software (KIP-511).
var softwareName = regexp.MustCompile(`^[a-zA-Z0-9](?:[a-zA-Z0-9\-.]*[a-zA-Z0-9])?$`)

// handleAPIVersions lists the served API keys and versions.
func (s *Server) handleAPIVersions(r *request, req *kmsg.ApiVersionsRequest) kmsg.Response {
	resp := kmsg.NewPtrApiVersionsResponse()
	if r.version >= 3 {
		if !softwareName.MatchString(req.ClientSoftwareName) || !softwareName.MatchString(req.ClientSoftwareVersion) {
			resp.ErrorCode = kerr.InvalidRequest.Code
			return resp
		}
		r.conn.soft = software{name: req.ClientSoftwareName, version: req.ClientSoftwareVersion}
		r.conn.meter.Software(req.ClientSoftwareName + " " + req.ClientSoftwareVersion)
	}
	resp.ApiKeys = advertised(chronikapi.IsClient(r.conn.soft.name), s.image().Cluster().MetadataVersion)
	s.addFeatures(r.version, resp)
	return resp
}

// advertised returns the keys that are served at a metadata.version in order, with the private ones if private is set.
func advertised(private bool, metadataVersion int32) []kmsg.ApiVersionsResponseApiKey {
	var keys []kmsg.ApiVersionsResponseApiKey
	for _, a := range apis {
		if a == nil || a.private && !private || a.since > metadataVersion {
			continue
		}
		k := kmsg.NewApiVersionsResponseApiKey()
		k.ApiKey, k.MinVersion, k.MaxVersion = int16(a.key), a.min, a.max
		keys = append(keys, k)
	}
	return keys
}

// addFeatures adds the supported and the finalized features. Each supported range begins at 1, because Kafka's clients before 4.0 reject 0.
func (s *Server) addFeatures(version int16, resp *kmsg.ApiVersionsResponse) {
	if version < 3 {
		return
	}
	im := s.image()
	resp.FinalizedFeaturesEpoch = im.Offset()
	v := im.Cluster().MetadataVersion
	addFeature(resp, metadata.VersionFeature, metadata.LatestVersion, v)
	for _, f := range derivedFeatures {
		addFeature(resp, f.name, f.level, f.at(v))
	}
}

// addFeature adds a feature that supports all versions up to the latest. It is not finalized if the finalized version is 0.
func addFeature(resp *kmsg.ApiVersionsResponse, name string, latest, finalized int32) {
	f := kmsg.NewApiVersionsResponseSupportedFeature()
	f.Name, f.MinVersion, f.MaxVersion = name, 1, int16(latest)
	resp.SupportedFeatures = append(resp.SupportedFeatures, f)
	if v := int16(finalized); v > 0 {
		f := kmsg.NewApiVersionsResponseFinalizedFeature()
		f.Name, f.MinVersionLevel, f.MaxVersionLevel = name, v, v
		resp.FinalizedFeatures = append(resp.FinalizedFeatures, f)
	}
}

// answerUnknownAPIVersions answers an ApiVersions request of an unsupported version with the supported ones. The response has version 0,
// which every client can decode.
func (c *conn) answerUnknownAPIVersions(h header) error {
	n, ok := c.out.reserve(c.s.limits.MaxInFlight, c.s.limits.MaxResponseBytes)
	if !ok {
		return errPeerGone
	}
	resp := kmsg.NewPtrApiVersionsResponse()
	resp.ErrorCode = kerr.UnsupportedVersion.Code
	for _, k := range advertised(false, 0) {
		if k.ApiKey == int16(kmsg.ApiVersions) {
			resp.ApiKeys = append(resp.ApiKeys, k)
		}
	}
	c.begin(h, n)
	c.req.version = 0
	c.out.completeBlocking(n, encode(apis[kmsg.ApiVersions], &c.req, resp))
	return nil
}
