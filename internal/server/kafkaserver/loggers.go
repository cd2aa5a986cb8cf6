package kafkaserver

import (
	"log/slog"
	"slices"
	"strconv"

	"github.com/chronik-io/chronik/internal/cluster/controller"
	"github.com/chronik-io/chronik/internal/config"
	"github.com/chronik-io/chronik/internal/server/logging"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// rootLogger is the only setting of the resource BROKER_LOGGER. It is the level of this node's log, and lasts until the node stops.
var rootLogger = config.Setting{Name: "root", Type: config.TypeString, Doc: "The level of the node's log, until the node restarts."}

// logLevels are Kafka's levels.
var logLevels = map[string]slog.Level{"TRACE": slog.LevelDebug - 4, "DEBUG": slog.LevelDebug, "INFO": slog.LevelInfo, "WARN": slog.LevelWarn,
	"ERROR": slog.LevelError, "FATAL": slog.LevelError + 4}

// logLevel returns the level of the node that a request names, which must be this one.
func (h *adminAPIs) logLevel(node string) (*slog.LevelVar, error) {
	if id := strconv.Itoa(int(h.nodeID)); node != id {
		return nil, &controller.Refusal{Reason: controller.ErrInvalidRequest, Message: "Unexpected broker id, expected " + id + " but received " + node}
	}
	if level := logging.Level(h.log); level != nil {
		return level, nil
	}
	return nil, &controller.Refusal{Reason: controller.ErrInvalidRequest, Message: "The log of this node has a fixed level."}
}

func describeLoggers(level slog.Level) (all []described) {
	for name, l := range logLevels {
		if l == level {
			all = append(all, described{setting: &rootLogger, value: &name, source: config.ValueSource(kmsg.ConfigSourceDynamicBrokerLoggerConfig)})
		}
	}
	return all
}

// alterLoggers executes the changes of loggers in a checked request. It removes them, because they are not for the controller, and adds
// their results to the verdict.
func (h *adminAPIs) alterLoggers(r *request, checked kmsg.Request, v verdict) verdict {
	req, ok := checked.(*kmsg.IncrementalAlterConfigsRequest)
	if !ok || v.err != nil {
		return v
	}
	var results []kmsg.IncrementalAlterConfigsResponseResource
	req.Resources = slices.DeleteFunc(req.Resources, func(res kmsg.IncrementalAlterConfigsRequestResource) bool {
		if res.ResourceType != kmsg.ConfigResourceTypeBrokerLogger {
			return false
		}
		err := h.alterLogger(r, &res, req.ValidateOnly)
		results = append(results, kmsg.IncrementalAlterConfigsResponseResource{ResourceType: res.ResourceType, ResourceName: res.ResourceName,
			ErrorCode: errorCode(err), ErrorMessage: refusalText(err)})
		return true
	})
	if results == nil {
		return v
	}
	return verdict{none: len(req.Resources) == 0, amend: func(resp kmsg.Response) {
		out := v.complete(resp).(*kmsg.IncrementalAlterConfigsResponse)
		out.Resources = append(out.Resources, results...)
	}}
}

func (h *adminAPIs) alterLogger(r *request, res *kmsg.IncrementalAlterConfigsRequestResource, validateOnly bool) error {
	level, err := h.logLevel(res.ResourceName)
	if err != nil {
		return err
	}
	name := ""
	for _, c := range res.Configs {
		if name = ""; c.Value != nil {
			name = *c.Value
		}
		switch _, known := logLevels[name]; {
		case c.Name != rootLogger.Name:
			return &controller.Refusal{Reason: controller.ErrInvalidConfig, Message: "Logger " + c.Name + " does not exist. The only logger is root."}
		case c.Op != kmsg.IncrementalAlterConfigOpSet:
			return &controller.Refusal{Reason: controller.ErrInvalidRequest, Message: "The level of the root logger can only be set."}
		case !known:
			return &controller.Refusal{Reason: controller.ErrInvalidConfig, Message: "The log level must be DEBUG, ERROR, FATAL, INFO, TRACE or WARN."}
		}
	}
	if name != "" && !validateOnly {
		h.log.Log(r.ctx, max(slog.LevelWarn, level.Level()), "audit", append(auditedClient(r, "set-log-level"), "log_level", name, "result", "ok")...)
		level.Set(logLevels[name])
	}
	return nil
}
