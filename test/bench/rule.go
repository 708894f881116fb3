package main

import (
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/test/bench/check"
)

const (
	// ruleInput is the level before the topics of a work whose messages pass a rule.
	ruleInput = "in/"
	// markPrefix begins a reading and the rule's result for it. The mark follows in hexadecimal digits.
	markPrefix = `{"mark":"`
	// rulesTimeout bounds the start of a broker's rules.
	rulesTimeout = 2 * time.Minute
)

// newReading returns a function that turns a marked payload into JSON of the same size.
func newReading(size int) func(marked []byte) []byte {
	text := markPrefix + strings.Repeat("0", 2*check.Size) +
		`","unit":"C","site":{"hall":"north","line":4},"levels":[12,7.5,0.25],"ok":true,"note":"%s","temperature":23.5}`
	reading := fmt.Appendf(nil, text, strings.Repeat("x", size-len(text)+len("%s")))
	return func(marked []byte) []byte {
		hex.Encode(reading[len(markPrefix):], marked[:check.Size])
		return reading
	}
}

// unmarking returns a receive function that passes on the marks of a rule's results.
func unmarking(receive func(func([]byte)) error) func(func([]byte)) error {
	var mark [check.Size]byte
	return func(take func([]byte)) error {
		return receive(func(result []byte) {
			if digits := result[min(len(markPrefix), len(result)):]; len(digits) < 2*len(mark) {
				take(nil)
			} else if _, err := hex.Decode(mark[:], digits[:2*len(mark)]); err != nil {
				take(nil)
			} else {
				take(mark[:])
			}
		})
	}
}

// withRules measures on a second broker, when that runs a rule for each of some filters.
func (s *site) withRules(w work, filters ...string) (f figures, err error) {
	var rules []any
	for n, filter := range filters {
		rules = append(rules, map[string]any{"vhost": "/", "name": fmt.Sprint(n), "spec": object.RuleSpec{
			User: "guest", Grammar: object.GrammarPayload, SQL: "SELECT mark, temperature, site.hall AS hall FROM '" + filter + "' WHERE temperature > 20",
			Actions: []object.RuleAction{{Republish: &object.RuleRepublish{Topic: "bench/${topic(3)}"}}},
		}})
	}
	definitions := guestDefinitions()
	definitions["turnstone_rules"] = rules
	file, _ := json.Marshal(definitions)
	second, err := s.broker.StartAnother(s.ctx, file)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, second.Stop()) }()
	there := *s
	there.broker, there.meter, there.address = nil, second, second.Address(w.protocol) // its clients log in
	if err := there.awaitRules(second.Address("amqp"), len(filters)); err != nil {
		return nil, err
	}
	return throughput(&there, w)
}

// awaitRules waits until the queue of each rule has its consumer.
func (s *site) awaitRules(address string, rules int) error {
	conn, err := amqp091.Dial("amqp://guest:guest@" + address)
	if err != nil {
		return err
	}
	defer conn.Close() //nolint:errcheck // nothing is under way
	for n, deadline := 0, time.Now().Add(rulesTimeout); n < rules; {
		ch, err := conn.Channel() // the question for a missing queue closes it
		if err != nil {
			return err
		}
		q, err := ch.QueueDeclarePassive(fmt.Sprint(object.RuleQueuePrefix, n), true, false, false, false, nil)
		switch _ = ch.Close(); {
		case err == nil && q.Consumers == 1:
			n++
		case time.Now().After(deadline) || s.ctx.Err() != nil:
			return fmt.Errorf("only %d of %d rules have started", n, rules)
		default:
			s.pause(50 * time.Millisecond)
		}
	}
	return nil
}

// throughRule is the throughput of one rule, whose condition every message passes.
func throughRule(s *site, w work) (figures, error) { return s.withRules(w, ruleInput+"#") }

// besideRules compares the throughput beside rules on other topics with the throughput of a broker without rules, before and afterwards.
func besideRules(s *site, w work) (figures, error) {
	var filters []string
	for n := range w.many {
		filters = append(filters, fmt.Sprintf("plant/%d/+/temperature", n))
	}
	before, first := s.withRules(w)
	f, second := s.withRules(w, filters...)
	after, third := s.withRules(w)
	if err := errors.Join(first, second, third); err != nil {
		return nil, err
	}
	f[rateBesideRules] = 2 * f[rate] / (before[rate] + after[rate])
	return f, nil
}
