// Package filter compiles the filters of an AMQP 1.0 source and evaluates them on messages: message selectors, property
// filters, no-local and binding filters. Package selector has the language of selectors.
package filter

import (
	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/broker/internal/model/selector"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/address"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
)

// A Set evaluates the filters of one link on messages in the form that its receiver would get. It belongs to the owner of
// the link's queue, which passes one message after the other. A link without filters has a nil Set.
type Set struct {
	encoded    string             // the filters, by which a resumed link is compared with the earlier one
	selector   *selector.Selector // nil for none
	evaluation selector.Evaluation
	conditions []requirement
	noLocal    bool   // messages of the connection itself do not match
	origin     uint64 // the connection
	binding    *bindingFilter

	item        *queue.Item
	sections    frame.Sections   // before the body
	properties  frame.Properties // of sections, once read
	read        bool
	application frame.Map // the application properties of sections, once read
	scratch     []byte
}

// The filters beside message selectors: those of Apache's registration, and the AMQP Filter Expressions (filtex) that
// RabbitMQ supports.
const (
	directBindingCode  = 0x0000468c00000000
	topicBindingCode   = 0x0000468c00000001
	headersBindingCode = 0x0000468c00000002
	noLocalCode        = 0x0000468c00000003
	propertiesCode     = 0x173
	applicationCode    = 0x174
)

var filterSymbols = map[string]uint64{
	"apache.org:legacy-amqp-direct-binding:string": directBindingCode,
	"apache.org:legacy-amqp-topic-binding:string":  topicBindingCode,
	"apache.org:legacy-amqp-headers-binding:map":   headersBindingCode,
	"apache.org:no-local-filter:list":              noLocalCode,
	"amqp:properties-filter":                       propertiesCode,
	"amqp:application-properties-filter":           applicationCode,
	selectorSymbol:                                 selectorCode,
}

// filterCode returns the code of the filter that a descriptor names; zero for an unknown one.
func filterCode(descriptor frame.Value) uint64 {
	if n, ok := descriptor.Uint(); ok {
		return n
	}
	b, _ := descriptor.Bytes()
	return filterSymbols[string(b)]
}

// Compile returns the filters of a source that are in force, as a map and compiled; nil when there is none. Unknown
// filters are missing in the answer, by which the client notices that. 3 §3.5.8
func Compile(filters frame.Map) (inForce frame.Map, fs *Set, err error) {
	if len(filters) == 0 {
		return nil, nil, nil
	}
	var all Set
	for name, v := range filters.All() {
		known, err := all.add(filterCode(v.Descriptor()), v.Plain())
		if err != nil {
			return nil, nil, err
		}
		if known {
			inForce = v.Append(name.Append(inForce))
			fs = &all
		}
	}
	all.encoded = string(inForce)
	return inForce, fs, nil
}

// add adds a filter; it returns false if the filter is not known.
func (fs *Set) add(code uint64, v frame.Value) (known bool, err error) {
	switch code {
	case selectorCode:
		return true, fs.addSelector(v)
	case propertiesCode, applicationCode:
		return true, fs.addConditions(v, code == applicationCode)
	case noLocalCode:
		fs.noLocal = true
		return true, nil
	case directBindingCode:
		return true, fs.addBinding("direct", v)
	case topicBindingCode:
		return true, fs.addBinding("topic", v)
	case headersBindingCode:
		return true, fs.addBinding("headers", v)
	}
	return false, nil
}

// MatchesAll reports whether every message matches.
func (fs *Set) MatchesAll() bool {
	return fs == nil || !fs.noLocal && len(fs.conditions) == 0 && (fs.selector == nil || fs.selector.Always())
}

// maxScratch is the size of the largest converted message whose memory a Set keeps for the next one.
const maxScratch = 16 << 10

// Matches is the queue.Filter of the set.
func (fs *Set) Matches(it *queue.Item) (matches bool, cost int) {
	if fs.noLocal && it.Message.Origin == fs.origin {
		return false, 0
	}
	if fs.selector == nil && len(fs.conditions) == 0 {
		return true, 0
	}
	fs.evaluation.Limit(queue.MaxCost)
	head := it.Message.Properties
	if it.Message.Encoding != message.AMQP10 {
		head = mapping.AppendAMQP10(fs.scratch[:0], it.Message, nil)
		if fs.evaluation.Spend(len(head) / convertedPerStep); cap(head) <= maxScratch {
			fs.scratch = head
		}
	}
	fs.item, fs.read, fs.application = it, false, nil
	fs.sections.Locate(head) // the sections were checked when the message was published
	matches = fs.selector == nil || fs.selector.Matches(fs, &fs.evaluation)
	for i := 0; i < len(fs.conditions) && matches; i++ {
		matches = fs.meets(&fs.conditions[i])
	}
	fs.item, fs.sections, fs.properties, fs.application = nil, frame.Sections{}, frame.Properties{}, nil
	return matches, fs.evaluation.Cost()
}

// Costs in the steps of package selector.
const (
	convertedPerStep = 4 // bytes of a message of another protocol
	entrySteps       = 4 // for an application property that is passed over
)

// lookUp returns an application property of the message at hand. It finds none beyond the limit of the cost.
func (fs *Set) lookUp(name string) (frame.Value, bool) {
	if fs.application == nil {
		fs.application = fs.sections.ApplicationProperties.Map()
	}
	for k, v := range fs.application.All() {
		if !fs.evaluation.Spend(entrySteps) {
			break
		}
		if k.IsKey(name) {
			return v, true
		}
	}
	return frame.Value{}, false
}

// Restrict removes the filters that a node does not support, from the set and from the source for the answer: no-local where
// messages outlive the connection that published them, bindings where the node is not an exchange. Origin is the link's
// connection.
func (fs *Set) Restrict(source *frame.Source, kind address.Kind, lasts bool, origin uint64) {
	if fs == nil {
		return
	}
	var kept frame.Map
	for name, v := range source.Filter.All() {
		switch code := filterCode(v.Descriptor()); {
		case code == noLocalCode && (lasts || kind != address.Exchange):
			fs.noLocal = false
		case code <= headersBindingCode && code >= directBindingCode && kind != address.Exchange:
		default:
			kept = v.Append(name.Append(kept))
		}
	}
	source.Filter, fs.encoded = kept, string(kept)
	if fs.noLocal {
		fs.origin = origin
	}
}

// Encoded returns the filters that are in force, for comparison with those of another link.
func (fs *Set) Encoded() string {
	if fs == nil {
		return ""
	}
	return fs.encoded
}
