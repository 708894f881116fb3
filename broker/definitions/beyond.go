package definitions

import (
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// plugins are the plug-ins that RabbitMQ needs for types of exchanges. It refuses a file with a type that it does not have.
var plugins = map[string]string{
	object.ExchangeConsistentHash: "the plug-in rabbitmq_consistent_hash_exchange",
	object.ExchangeRandom:         "the plug-in rabbitmq_random_exchange",
	object.ExchangeDelayed:        "the plug-in rabbitmq_delayed_message_exchange",
	object.ExchangeFederation:     "the plug-in rabbitmq_federation",
	object.ExchangeLocalRandom:    "version 4",
}

// ownArguments are those of queues that mean nothing to RabbitMQ.
var ownArguments = []string{
	object.Durability, "x-group-buckets", "x-group-rebalance", "x-last-value-key", object.LockDuration, object.DelayedRetryType, object.DelayedRetryMin,
	object.DelayedRetryMax, object.Scheduling, object.ExclusiveGroups, object.DuplicateWindow, object.DeadLetterQueue, object.DeadLetterExpired,
	object.ForwardExchange, object.ForwardRoutingKey,
}

// refusedArguments are those that RabbitMQ has only for the other type of queues, by type.
var refusedArguments = map[string][]string{
	object.QueueClassic: {"x-dead-letter-strategy", "x-delivery-limit", "x-quorum-initial-group-size"},
	object.QueueQuorum:  {"x-max-priority", "x-queue-mode", "x-queue-version"},
}

// Beyond returns the items in an export of this broker that RabbitMQ does not import, or only under a condition, with the
// consequence there.
func Beyond(file []byte) ([]client.Skipped, error) {
	r, err := read(file)
	if err != nil {
		return nil, err
	}
	var out []client.Skipped
	say := func(subject, format string, args ...any) {
		out = append(out, client.Skipped{What: subject, Why: fmt.Sprintf(format, args...)})
	}
	for _, v := range r.VirtualHosts {
		if len(v.Events) > 0 {
			say(fmt.Sprintf("vhost %q events", v.Name), "nothing is published about clients")
		}
	}
	for _, u := range r.Users {
		u.beyond(say)
	}
	for _, p := range r.Permissions {
		if len(p.Topics) > 0 {
			say(fmt.Sprintf("topic rules of %q in %q", p.User, p.VirtualHost), "the user may use every topic: write topic permissions there before clients connect")
		}
		if len(p.Roles) > 0 {
			say(fmt.Sprintf("roles of %q in %q", p.User, p.VirtualHost), "they neither allow nor deny anything: the user has the rights of its permission")
		}
	}
	for _, p := range r.Policies {
		p.beyond(say)
	}
	for _, p := range r.Parameters {
		p.beyond(say)
	}
	for _, s := range ownSections {
		for _, o := range r.Own[s.name] {
			say(fmt.Sprintf("%s %q in %q", s.noun, o.Name, o.VirtualHost), "%s", s.lack)
		}
	}
	for _, x := range r.Exchanges {
		if plugin, ok := plugins[x.Type]; ok {
			say(fmt.Sprintf("exchange %q in %q", x.Name, x.VirtualHost), "its type %s needs %s; without it the whole file is refused", x.Type, plugin)
		}
	}
	for _, q := range r.Queues {
		q.beyond(say)
	}
	return out, nil
}

// beyond reports the keys of a policy that RabbitMQ does not have.
func (p *policy) beyond(say func(subject, format string, args ...any)) {
	if mirroring := slices.DeleteFunc(keysOf(p.Definition), func(key string) bool { return !strings.HasPrefix(key, "ha-") }); len(mirroring) > 0 {
		say(fmt.Sprintf("policy %q in %q: %s", p.Name, p.VirtualHost, strings.Join(mirroring, ", ")), "version 4 has no mirrored queues, and may refuse the file: remove the keys")
	}
	subject := fmt.Sprintf("policy %q in %q: %s", p.Name, p.VirtualHost, strings.Join(keysOf(p.Own), ", "))
	switch {
	case len(p.Own) == 0:
	case len(p.Definition) == 0:
		say(subject, "it has no other keys, so the file is refused: remove the policy from it")
	default:
		say(subject, "they have no effect; the other keys apply")
	}
}

// beyond reports the plug-in of a link, and the key of an operator policy that RabbitMQ has only in other policies.
func (p *parameter) beyond(say func(subject, format string, args ...any)) {
	if plugin := map[string]string{Shovel: "rabbitmq_shovel", Upstream: "rabbitmq_federation"}[p.Component]; plugin != "" {
		say(fmt.Sprintf("%s %q in %q", p.Component, p.Name, p.VirtualHost), "it needs the plug-in %s; without it the whole file is refused", plugin)
	}
	const key = "consumer-timeout"
	var value policy
	if p.Component == "operator_policy" && json.Unmarshal(p.Value, &value) == nil && value.Definition[key] != nil {
		say(fmt.Sprintf("operator policy %q in %q: %s", p.Name, p.VirtualHost, key), "operator policies have no such key, so the file is refused: remove it")
	}
}

// beyond reports the settings of a queue that RabbitMQ ignores or refuses.
func (q *queue) beyond(say func(subject, format string, args ...any)) {
	subject := func(names []string) string {
		return fmt.Sprintf("queue %q in %q: %s", q.Name, q.VirtualHost, strings.Join(names, ", "))
	}
	if own := q.argumentsAmong(ownArguments); len(own) > 0 {
		say(subject(own), "they are stored and have no effect")
	}
	refused := q.argumentsAmong(refusedArguments[q.Type])
	if q.Type == object.QueueQuorum && q.AutoDelete {
		refused = append(refused, "auto_delete")
	}
	if len(refused) > 0 {
		say(subject(refused), "queues of type %s do not have them, so the queue or the whole file is refused: remove them", q.Type)
	}
}

// argumentsAmong returns the sorted names of the queue's arguments that are in a list.
func (q *queue) argumentsAmong(names []string) []string {
	return slices.DeleteFunc(keysOf(q.Arguments), func(name string) bool { return !slices.Contains(names, name) })
}

// beyond reports the settings of a user that RabbitMQ does not import.
func (u *user) beyond(say func(subject, format string, args ...any)) {
	if u.Disabled {
		say(fmt.Sprintf("disabled user %q", u.Name), "the user is enabled there: remove it and its permissions from the file")
	}
	if u.DisplayName != "" || u.Description != "" {
		say(fmt.Sprintf("display name and description of user %q", u.Name), "they are not stored")
	}
	if u.OwnHash != "" {
		say(fmt.Sprintf("password of user %q", u.Name), "its hash uses an unsupported algorithm: the user has no password until you set one")
	}
	if len(u.ClientIDs) > 0 {
		say(fmt.Sprintf("client ids of user %q", u.Name), "the user may have any")
	}
	if l := u.OwnLimits; l != nil && (l.Client != object.Rate{} || l.User != object.Rate{}) {
		say(fmt.Sprintf("rates of user %q", u.Name), "the user may publish as much as it likes")
	}
}

func keysOf(p Pairs) []string { return slices.Sorted(maps.Keys(p)) }
