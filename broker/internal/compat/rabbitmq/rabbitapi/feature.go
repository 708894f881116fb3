package rabbitapi

import (
	"maps"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
)

// featureFlags are the flags of RabbitMQ that clients ask for, with their meaning here. All are enabled.
var featureFlags = map[string]string{
	"implicit_default_bindings": "Every queue is bound to the default exchange",
	"quorum_queue":              "Queues can have the type quorum",
	"stream_queue":              "Reported for clients that do not start without it; streams are not supported",
	"user_limits":               "Users can have a limit of connections",
	"virtual_host_metadata":     "Virtual hosts have a description and a default queue type",
}

func listFeatureFlags(r *request) error {
	return serveList(r, management.Map(slices.Values(slices.Sorted(maps.Keys(featureFlags))), func(name string) fields {
		return fields{
			"name": name, "desc": featureFlags[name], "doc_url": "", "state": "enabled", "stability": "required", "provided_by": "rabbit",
			"require_level": "hard", "experiment_level": "supported", "callbacks": []string{},
		}
	}))
}

func enableFeatureFlag(r *request) error {
	if err := r.administrator(); err != nil {
		return err
	}
	if featureFlags[r.path["name"]] == "" {
		return refusal("unsupported", "feature flag %.40q is not supported", r.path["name"])
	}
	return r.done(nil)
}

// rebalance has nothing to move: one node leads all queues.
func rebalance(r *request) error { return r.done(r.administrator()) }

func authSettings(r *request) error { return r.reply(fields{"oauth_enabled": false}) }

// emptyList lists the objects of a feature that the broker does not have.
func (a *API) emptyList(r *request) error {
	if _, err := hosts(a.service, r); err != nil {
		return err
	}
	return serveList(r, slices.Values([]fields{}))
}

func notFound(*request) error { return errNotFound }

// unsupported returns a handler that refuses a change.
func unsupported(reason string) handler {
	return func(*request) error { return badRequest("%s", reason) }
}
