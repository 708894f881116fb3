package emqx

import (
	"fmt"
	"regexp"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// republishArgs are the arguments of the function republish. QoS and Retain are values or placeholders.
type republishArgs struct {
	Topic          string `json:"topic"`
	Payload        string `json:"payload"`
	QoS            any    `json:"qos"`
	Retain         any    `json:"retain"`
	UserProperties string `json:"user_properties"`
	DirectDispatch bool   `json:"direct_dispatch"`
	Properties     struct {
		Format      string `json:"Payload-Format-Indicator,omitempty"`
		Expiry      string `json:"Message-Expiry-Interval,omitempty"`
		ContentType string `json:"Content-Type,omitempty"`
		Response    string `json:"Response-Topic,omitempty"`
		Correlation string `json:"Correlation-Data,omitempty"`
	} `json:"mqtt_properties"`
}

// The placeholders that stand for parts of the original message.
const sameQoS, sameRetain, sameUserProperties = "${qos}", "${flags.retain}", "${pub_props.'User-Property'}"

// The defaults ${retain} and ${user_properties} are no fields of a message, so a result has them only as aliases.
var retainAlias, propertiesAlias = regexp.MustCompile(`(?i)\bas\s+"?retain\b`), regexp.MustCompile(`(?i)\bas\s+"?user_properties\b`)

// republishOf translates the arguments of an action of a statement.
func republishOf(text []byte, sql string) (*object.RuleRepublish, error) {
	const usual = "${user_properties}"
	in := republishArgs{Payload: "${payload}", QoS: sameQoS, Retain: "${retain}", UserProperties: usual}
	if err := decode("args of republish", text, &in); err != nil {
		return nil, err
	}
	p := &in.Properties
	out := &object.RuleRepublish{Topic: in.Topic, Payload: in.Payload, Properties: object.RuleProperties{
		Keep: in.UserProperties == sameUserProperties, PayloadFormat: p.Format, Expiry: p.Expiry, ContentType: p.ContentType,
		ResponseTopic: p.Response, CorrelationData: p.Correlation,
	}}
	switch qos := fmt.Sprint(in.QoS); qos {
	case "0", "1", "2":
		out.QoS = new(qos[0] - '0')
	case sameQoS:
	default:
		return nil, unsupported("the qos", qos)
	}
	switch retain := fmt.Sprint(in.Retain); retain {
	case "true", "false":
		out.Retain = retain == "true"
	case sameRetain, "${retain}":
		out.KeepRetain = retain == sameRetain || retainAlias.MatchString(sql)
	default:
		return nil, unsupported("the retain", retain)
	}
	switch {
	case in.DirectDispatch:
		return nil, unsupported("the argument", "direct_dispatch")
	case !out.Properties.Keep && in.UserProperties != "" && (in.UserProperties != usual || propertiesAlias.MatchString(sql)):
		return nil, unsupported("the user_properties", in.UserProperties)
	}
	return out, nil
}

func showRepublish(a *object.RuleRepublish) republishArgs {
	out := republishArgs{Topic: a.Topic, Payload: a.Payload, QoS: sameQoS, Retain: a.Retain}
	p, own := &out.Properties, &a.Properties
	p.Format, p.Expiry, p.ContentType, p.Response, p.Correlation = own.PayloadFormat, own.Expiry, own.ContentType, own.ResponseTopic, own.CorrelationData
	if a.QoS != nil {
		out.QoS = *a.QoS
	}
	if a.KeepRetain {
		out.Retain = sameRetain
	}
	if own.Keep {
		out.UserProperties = sameUserProperties
	}
	return out
}
