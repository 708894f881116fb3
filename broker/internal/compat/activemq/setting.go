package activemq

import (
	"cmp"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// Defaults of Artemis.
const (
	defaultLastValueKey     = "_AMQ_LVQ_NAME"
	defaultDeliveryAttempts = 10
	defaultMaxDelayFactor   = 10
)

type addressSetting struct {
	pattern
	at         *element
	generality int
}

// addressSettings adds a policy for each match. Artemis merges all settings that match an address, whereas only one policy applies to a
// queue. So a policy also has the values of the wider matches.
func (a *artemis) addressSettings() {
	var settings []addressSetting
	for _, e := range a.core.all("address-settings", "address-setting") {
		match := e.get("match")
		if p, isExact := a.pattern(match); !isExact {
			a.drop(e, "wildcards must be whole words, with %s at the end, and placeholders need values: write a policy", a.rest)
		} else if strings.HasPrefix(match, "activemq.management") {
			a.drop(e, "there is no management address: use the admin API")
		} else {
			settings = append(settings, addressSetting{p, e, a.generality(match)})
		}
	}
	slices.Reverse(settings) // of equal matches, the last one counts
	slices.SortStableFunc(settings, func(x, y addressSetting) int { return cmp.Compare(x.generality, y.generality) })
	if !slices.ContainsFunc(settings, func(s addressSetting) bool { return s.covers(everything) }) {
		settings = append(settings, addressSetting{pattern: everything, at: &element{name: "address-settings", path: a.core.path, line: a.core.line}})
	}
	for n, s := range settings {
		a.policy(s.at, "addresses "+s.key(), s.pattern, nil, len(settings)-n, a.definition(settings, s.pattern))
		for _, o := range settings[n+1:] {
			if o.overlaps(s.pattern) && !o.covers(s.pattern) {
				a.out.Translate(s.at, "it is not merged with the setting at %s: write a policy for the queues that match both", o.at.place())
			}
		}
	}
	for _, q := range a.queues { // settings match the address, and policies the queue's name
		if own := a.definition(settings, literal(q.address)); !maps.Equal(own, a.definition(settings, literal(q.name))) {
			a.policy(q.name, "queue "+q.name, literal(q.name), nil, len(settings)+1, own)
		}
	}
}

// merged are the settings for some addresses, with the most specific first.
type merged []*element

// with returns the first setting that has a value. It reads the values that this one hides.
func (m merged) with(name string) (first *element) {
	for _, e := range m {
		if e.child(name) != nil {
			first = cmp.Or(first, e)
		}
	}
	return first
}

func (m merged) get(name string) string { return m.with(name).get(name) }

func (a *artemis) definition(settings []addressSetting, p pattern) object.Arguments {
	var m merged
	for _, s := range settings {
		if s.covers(p) {
			m = append(m, s.at)
		}
	}
	number := func(name string, fallback int64) int64 {
		if n, ok := a.number(m.with(name), name); ok {
			return n
		}
		return fallback
	}
	d := object.Arguments{}
	a.deadLetters(m, d)
	if n := number("max-delivery-attempts", defaultDeliveryAttempts); n > 0 {
		d["delivery-limit"] = n - 1
	}
	factor, _ := strconv.ParseFloat(m.get("redelivery-delay-multiplier"), 64)
	delay := number("redelivery-delay", 0)
	if longest := number("max-redelivery-delay", delay*defaultMaxDelayFactor); delay > 0 {
		d["delayed-retry-type"], d["delayed-retry-min"], d["delayed-retry-max"] = object.RetryAll, delay, delay
		if factor > 1 {
			d["delayed-retry-max"] = max(longest, delay)
			a.out.Translate(m.with("redelivery-delay-multiplier"), "the delay grows by redelivery-delay with each attempt, and not by a factor")
		}
	}
	if ttl, longest := number("expiry-delay", -1), number("max-expiry-delay", -1); ttl >= 0 {
		d["message-ttl"] = ttl
		a.out.Translate(m.with("expiry-delay"), "expiry-delay also limits messages that have a later expiry of their own")
	} else if longest >= 0 {
		d["message-ttl"] = longest
	}
	a.limits(m, d, number("max-size-messages", -1), number("default-ring-size", -1))
	isLastValue := cmp.Or(m.get("default-last-value-queue"), m.get("last-value-queue")) == "true"
	if key, buckets := m.get("default-last-value-key"), number("default-group-buckets", -1); key != "" || isLastValue {
		d["last-value-key"] = cmp.Or(key, defaultLastValueKey)
	} else if buckets >= 0 {
		d["group-buckets"] = min(buckets, object.MaxGroupBuckets)
	}
	if rebalance := m.get("default-group-rebalance"); rebalance != "" {
		d["group-rebalance"] = rebalance == "true"
	}
	for _, name := range []string{"auto-create-queues", "auto-create-addresses", "auto-create-jms-queues", "auto-create-jms-topics"} {
		if m.get(name) == "false" {
			a.out.Skip(m.with(name), "queues are created on first use: to prevent that, remove configure from the roles")
		}
	}
	return d
}

// deadLetters sets the one destination that a queue has for failed and expired messages.
func (a *artemis) deadLetters(m merged, d object.Arguments) {
	failed, expired := m.get("dead-letter-address"), m.get("expiry-address")
	to := cmp.Or(failed, expired)
	switch at := cmp.Or(m.with("expiry-address"), m.with("dead-letter-address")); {
	case to == "":
		discardDeadLetters(d)
		return
	case expired == "":
		d["dead-letter-expired"] = false
	case expired != failed:
		a.out.Translate(at, "a queue has one destination for failed and expired messages: both go to %q, and x-death has the reason", to)
	}
	if a.multicast[to] && !a.anycast[to] {
		deadLettersTo(d, topicExchange, to)
	} else if a.queue(m[0], to, nil) {
		deadLettersTo(d, "", to)
	} else {
		discardDeadLetters(d)
	}
}

var byteSize = regexp.MustCompile(`^(?i)(-?\d{1,18})\s*(?:([kmg])i?)?b?$`)

func (a *artemis) limits(m merged, d object.Arguments, messages, ring int64) {
	size, whenFull := m.get("max-size-bytes"), cmp.Or(m.get("address-full-policy"), "PAGE")
	var bytes int64
	if parts := byteSize.FindStringSubmatch(size); parts != nil {
		bytes, _ = strconv.ParseInt(parts[1], 10, 64)
		if unit := strings.ToLower(parts[2]); unit != "" {
			bytes = min(bytes, 1<<32) << (10 * (1 + strings.Index("kmg", unit)))
		}
	} else if size != "" {
		a.out.Skip(m.with("max-size-bytes"), "max-size-bytes is left out: want a size such as 10MB, and not %q", size)
	}
	switch {
	case ring > 0:
		d["max-length"], d["overflow"] = ring, "drop-head"
		a.out.Translate(m.with("default-ring-size"), "the ring is the only limit, and the messages that it drops are dead letters")
	case bytes <= 0 && messages <= 0:
	case whenFull == "PAGE":
		a.out.Translate(cmp.Or(m.with("max-size-bytes"), m.with("max-size-messages")), "with PAGE the size limits no queue: persistent messages are on disk")
	default:
		if d["overflow"] = "reject-publish"; bytes > 0 {
			d["max-length-bytes"] = bytes
		}
		if messages > 0 {
			d["max-length"] = messages
		}
		a.out.Translate(m.with("address-full-policy"), "the limit of %s applies to each queue, and a full queue refuses messages", whenFull)
	}
}
