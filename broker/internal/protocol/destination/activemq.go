package destination

import (
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/model/wildcard"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// The names of ActiveMQ. In other virtual hosts a comma, a * in the name of a queue, and a > are ordinary characters.

// MaxParts is how many destinations a composite destination may have.
const MaxParts = 64

// maxName is the length of the longest name of a queue, and of the longest key.
const maxName = 255

// Split returns the destinations that a name stands for, each once: the parts of a composite destination, or else one. Parse reads a
// part. It gets the usual kind, which is Topic behind a first part that is a topic.
func (s Space) Split(name string, usual Kind, parse func(part string, usual Kind) (Destination, error)) (all []Destination, err error) {
	parts := []string{name}
	if s.Host.Conventions().ActiveMQ && strings.Contains(name, ",") {
		if parts = strings.SplitN(name, ",", MaxParts+1); len(parts) > MaxParts {
			return nil, errcode.Errorf(errcode.TooMany, "a composite destination may have %d parts", MaxParts)
		}
		for i := range parts {
			parts[i] = strings.TrimSpace(parts[i])
		}
	}
	for _, part := range parts {
		d, err := parse(part, usual)
		switch _, key := s.Route(d); {
		case err != nil:
			return nil, err
		case d.Name == "" && d.Kind != Exchange:
			return nil, errcode.Errorf(errcode.Invalid, "destination %.300q lacks a name", name)
		case len(key) > maxName:
			return nil, errcode.Errorf(errcode.Invalid, "destination %.40q… has more than %d bytes", key, maxName)
		case !slices.Contains(all, d):
			all = append(all, d)
		}
		if all[0].Kind == Topic {
			usual = all[0].Kind
		}
	}
	return all, nil
}

// SplitQualified is Split for parts that Qualified reads.
func (s Space) SplitQualified(name string, usual Kind) ([]Destination, error) {
	return s.Split(name, usual, func(part string, _ Kind) (Destination, error) { return Qualified(part, usual), nil })
}

// BindingKey returns the key by which a topic is subscribed.
func (s Space) BindingKey(topic string) string {
	if !s.Host.Conventions().ActiveMQ {
		return topic
	}
	return wildcard.BindingKey(topic)
}

// IsPattern reports whether a destination stands for all queues whose names match it.
func (s Space) IsPattern(d Destination) bool {
	return d.Kind == Queue && !d.MustExist && s.Host.Conventions().ActiveMQ && wildcard.In(d.Name) && s.Host.Queues.VirtualTopicOf(d.Name) == ""
}
