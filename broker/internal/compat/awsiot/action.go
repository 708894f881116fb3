package awsiot

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A ruleAction is an action of a topic rule. It has neither field for an action that this API cannot show.
type ruleAction struct {
	Republish *republishAction `json:"republish,omitempty"`
	HTTP      *httpAction      `json:"http,omitempty"`
}

type republishAction struct {
	Role    string      `json:"roleArn"`
	Topic   string      `json:"topic"`
	QoS     *uint8      `json:"qos,omitempty"`
	Headers mqttHeaders `json:"headers,omitzero"`
}

type mqttHeaders struct {
	PayloadFormat   string     `json:"payloadFormatIndicator,omitempty"`
	ContentType     string     `json:"contentType,omitempty"`
	ResponseTopic   string     `json:"responseTopic,omitempty"`
	CorrelationData string     `json:"correlationData,omitempty"`
	Expiry          string     `json:"messageExpiry,omitempty"`
	UserProperties  headerList `json:"userProperties,omitempty"`
}

type httpAction struct {
	URL          string     `json:"url"`
	Confirmation string     `json:"confirmationUrl,omitempty"`
	Headers      headerList `json:"headers,omitempty"`
}

// UnmarshalJSON refuses the actions for other services by name.
func (a *ruleAction) UnmarshalJSON(text []byte) error {
	var members map[string]json.RawMessage
	if err := json.Unmarshal(text, &members); err != nil || len(members) != 1 {
		return invalid("an action must be an object with one member")
	}
	for name := range members {
		if name != "republish" && name != "http" {
			return invalid("Turnstone does not support the action %.64s: use http, or republish to a topic that a queue is bound to", name)
		}
	}
	type plain ruleAction
	return deviceapi.DecodeStrictly(text, (*plain)(a))
}

// A headerList is a list of keys and values in JSON. No key may be there twice, or be a template.
type headerList map[string]string

type header struct {
	Key   string `json:"key"`
	Value string `json:"value"`
}

// UnmarshalJSON implements json.Unmarshaler.
func (l *headerList) UnmarshalJSON(text []byte) error {
	var all []header
	err := deviceapi.DecodeStrictly(text, &all)
	*l = make(headerList)
	for _, h := range all {
		if _, twice := (*l)[h.Key]; twice || strings.Contains(h.Key, "${") {
			return fmt.Errorf("the key %.64q of a header is there twice, or is a template", h.Key)
		}
		(*l)[h.Key] = h.Value
	}
	return err
}

// MarshalJSON implements json.Marshaler.
func (l headerList) MarshalJSON() ([]byte, error) {
	var all []header
	for _, key := range slices.Sorted(maps.Keys(l)) {
		all = append(all, header{key, l[key]})
	}
	return json.Marshal(all)
}

// noteOf returns the key of the annotation for the action with an index. The annotation has the one field of the action that has no
// effect, and which tools compare: the role, or the URL for the confirmation.
func noteOf(action int) string { return object.ActionAnnotation + strconv.Itoa(action) }

// translate gives an action the name that the reports of failures have in AWS, and annotates its rule.
func (a ruleAction) translate(s *object.RuleSpec, index int) object.RuleAction {
	annotate := func(text string) {
		if text != "" {
			s.Annotations[noteOf(index)] = text
		}
	}
	if h := a.HTTP; h != nil {
		annotate(object.HideURL(h.Confirmation))
		return object.RuleAction{Name: "HttpAction", Webhook: &object.RuleWebhook{URL: h.URL, LinkWebhook: object.LinkWebhook{Headers: h.Headers}}}
	}
	r := cmp.Or(a.Republish, new(republishAction))
	annotate(r.Role)
	h := r.Headers
	return object.RuleAction{Name: "RepublishAction", Republish: &object.RuleRepublish{Topic: r.Topic, QoS: cmp.Or(r.QoS, new(uint8)), Properties: object.RuleProperties{
		PayloadFormat: h.PayloadFormat, ContentType: h.ContentType, ResponseTopic: h.ResponseTopic, CorrelationBase64: h.CorrelationData,
		Expiry: h.Expiry, Headers: h.UserProperties,
	}}}
}

func showAction(a *object.RuleAction, note string) (out ruleAction) {
	if w := a.Webhook; w != nil {
		out.HTTP = &httpAction{URL: w.URL, Confirmation: note, Headers: w.Headers}
	} else if r := a.Republish; r != nil {
		p := &r.Properties
		out.Republish = &republishAction{Role: note, Topic: r.Topic, QoS: r.QoS, Headers: mqttHeaders{
			PayloadFormat: p.PayloadFormat, ContentType: p.ContentType, ResponseTopic: p.ResponseTopic, CorrelationData: p.CorrelationBase64,
			Expiry: p.Expiry, UserProperties: p.Headers,
		}}
	}
	return out
}
