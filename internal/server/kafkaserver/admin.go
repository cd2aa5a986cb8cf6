package kafkaserver

import (
	"maps"
	"net"
	"strconv"
	"strings"
	"time"

	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/meta/metadata"
	"github.com/twmb/franz-go/pkg/kmsg"
)

const (
	// adminTimeoutMin and adminTimeoutMax bound the time that an admin request waits for its commit, regardless of its timeout.
	adminTimeoutMin = time.Second
	adminTimeoutMax = time.Minute
	// controllerWait is for requests without a timeout of their own; it is shorter than clients' request timeouts.
	controllerWait = 8 * time.Second
)

// adminTimeout returns how long a request with a client's timeout may take.
func adminTimeout(timeoutMs int32) time.Duration {
	return min(max(time.Duration(timeoutMs)*time.Millisecond, adminTimeoutMin), adminTimeoutMax)
}

// controllerID returns the node that leads the metadata log, or -1 if it is unknown.
func (s *Server) controllerID() int32 {
	if id := s.deps.Meta.Status().Leader; !id.DiskID.IsZero() {
		return id.NodeID
	}
	return -1
}

// controllerFor returns the node to which a client sends requests for the controller. Clients of the admin socket reach
// only this node, which forwards them.
func (s *Server) controllerFor(r *request) int32 {
	if r.listener() == AdminListener {
		return s.deps.NodeID
	}
	return s.controllerID()
}

// shownLayers returns the layers of this broker's settings including the listeners, which are known only after they have been bound.
func (h *adminAPIs) shownLayers(im *metadata.Image) config.Layers {
	l := h.layers(im, "")
	l.Static = maps.Clone(l.Static)
	l.Static["process.roles"] = "broker,controller"
	if b := im.Broker(h.nodeID); b != nil {
		var addresses []string
		for _, e := range b.ClientEndpoints() {
			addresses = append(addresses, e.Listener+"://"+net.JoinHostPort(e.Host, strconv.Itoa(int(e.Port))))
		}
		l.Static[config.AdvertisedListeners] = strings.Join(addresses, ",")
		if l.Static[config.Listeners] == "" {
			l.Static[config.Listeners] = l.Static[config.AdvertisedListeners]
		}
	}
	return l
}

// configType returns the protocol's type for a setting type.
func configType(t config.SettingType) kmsg.ConfigType {
	switch t {
	case config.TypeBoolean:
		return kmsg.ConfigTypeBoolean
	case config.TypeInt:
		return kmsg.ConfigTypeInt
	case config.TypeShort:
		return kmsg.ConfigTypeShort
	case config.TypeLong:
		return kmsg.ConfigTypeLong
	case config.TypeDouble:
		return kmsg.ConfigTypeDouble
	case config.TypeList:
		return kmsg.ConfigTypeList
	}
	return kmsg.ConfigTypeString
}
