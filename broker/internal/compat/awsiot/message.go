package awsiot

import (
	"context"
	"encoding/base64"
	"encoding/json"
	"iter"
	"math"
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
	"github.com/turnstone-mq/turnstone/broker/internal/service/inproc"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

func publish(r *call) (any, error) {
	properties, err := propertiesOf(r)
	if err != nil {
		return nil, err
	}
	m := message.Message{Properties: properties}
	switch expiry, err := optionalNumber("messageExpiry", r.query.Get("messageExpiry")); {
	case err != nil:
		return nil, err
	case expiry != nil && *expiry > 0:
		m.Expiry = time.Now().Add(time.Duration(min(*expiry, math.MaxUint32)) * time.Second).UnixMilli()
	}
	return fields{"message": "OK", "traceId": registry.NewUID()}, r.Publish(r.args, m)
}

// propertiesOf returns the properties of MQTT 5 that a request has in its query and its headers.
func propertiesOf(r *call) (p packet.Properties, _ error) {
	valid := true
	check := func(text string) string {
		valid = valid && utf8.ValidString(text) && !strings.ContainsRune(text, 0) && len(text) <= math.MaxUint16
		return text
	}
	switch format := r.Header.Get("X-Amz-Mqtt5-Payload-Format-Indicator"); {
	case format == "UTF8_DATA" && utf8.Valid(r.Content):
		p = p.AppendNumber(packet.PayloadFormat, 1)
	case format != "" && format != "UNSPECIFIED_BYTES":
		return nil, invalid("the payload format must be UNSPECIFIED_BYTES, or UTF8_DATA for a payload in UTF-8")
	}
	if text := r.query.Get("contentType"); text != "" {
		p = p.AppendText(packet.ContentType, check(text))
	}
	if name := r.query.Get("responseTopic"); name != "" {
		p, valid = p.AppendText(packet.ResponseTopic, check(name)), valid && !strings.ContainsAny(name, "+#")
	}
	correlation, err := base64.StdEncoding.DecodeString(r.Header.Get("X-Amz-Mqtt5-Correlation-Data"))
	if valid = valid && err == nil && len(correlation) <= math.MaxUint16; len(correlation) > 0 {
		p = p.AppendText(packet.CorrelationData, string(correlation))
	}
	var pairs []map[string]string
	text, err := base64.StdEncoding.DecodeString(r.Header.Get("X-Amz-Mqtt5-User-Properties"))
	if err != nil || len(text) > 0 && json.Unmarshal(text, &pairs) != nil {
		return nil, invalid(`the user properties must be JSON such as [{"name":"value"}], in base64`)
	}
	for _, pair := range pairs {
		for name, value := range pair {
			p = p.AppendUser(check(name), check(value))
		}
	}
	if !valid {
		return nil, invalid("properties must be UTF-8, the response topic can have no wildcard, and correlation data must be in base64")
	}
	return p, nil
}

func retainedFields(m *message.Message) fields {
	return fields{"topic": m.Topic(), "qos": min(m.QoS, 1)}
}

// retained yields the retained messages that match a filter and that the caller may read, with their payloads.
func (r *call) retained(ctx context.Context, filter, after string) iter.Seq2[*message.Message, error] {
	return func(yield func(*message.Message, error) bool) {
		client, err := r.Client()
		var topics inproc.Filter
		if err == nil {
			topics, err = client.Filter(filter)
		}
		var all iter.Seq[*message.Message]
		if err == nil {
			all, err = topics.Retained(ctx)
		}
		if err != nil {
			yield(nil, err)
			return
		}
		for stub := range all {
			if slices.Compare(strings.Split(stub.Topic(), "/"), strings.Split(after, "/")) <= 0 && after != "" { // the order of the store
				continue
			}
			for _, m := range client.Host().LoadRetained([]*message.Message{stub}) {
				if !yield(m, nil) {
					return
				}
			}
		}
	}
}

func listRetainedMessages(r *call) (any, error) {
	return page(r, "retainedTopics", listingIn("#", r.retained), func(m *message.Message) (string, any) {
		out := retainedFields(m)
		out["payloadSize"] = len(mapping.Payload(m))
		return m.Topic(), out
	})
}

func getRetainedMessage(r *call) (any, error) {
	name := strings.Join(r.args, "/")
	if err := topic.CheckName(name, r.fleets.Hub().Limits().TopicLevels); err != nil {
		return nil, invalid("topic %.256q %v", name, err)
	}
	for m, err := range r.retained(r.ctx, name, "") {
		if err != nil {
			return nil, err
		}
		out, pairs := retainedFields(m), []map[string]string(nil)
		if out["payload"] = mapping.Payload(m); len(mapping.Payload(m)) > deviceapi.MaxContent {
			return nil, errcode.Wrapf(errcode.Invalid, deviceapi.ErrTooLarge, "the message has more than %d bytes: subscribe to its topic", deviceapi.MaxContent)
		}
		for id, v := range mapping.AppendMQTT(nil, m).All() {
			if id == packet.UserProperty {
				pairs = append(pairs, map[string]string{string(v.Name): string(v.Bytes)})
			}
		}
		if pairs != nil {
			out["userProperties"] = deviceapi.Marshal(pairs)
		}
		return out, nil
	}
	return nil, errcode.Errorf(errcode.NotFound, "topic %q has no retained message", name)
}
