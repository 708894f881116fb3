package emqx

import (
	"cmp"
	"crypto/rand"
	"encoding/base64"
	"fmt"
	"maps"
	"net/http"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/httpapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
)

type publication struct {
	Topic      string  `json:"topic"`
	Payload    *string `json:"payload"`
	Encoding   string  `json:"payload_encoding"`
	QoS        uint8   `json:"qos"`
	Retain     bool    `json:"retain"`
	ClientID   string  `json:"clientid"` // EMQX ignores it too
	Properties struct {
		Format      uint8             `json:"payload_format_indicator"`
		Expiry      uint32            `json:"message_expiry_interval"`
		Response    string            `json:"response_topic"`
		Correlation string            `json:"correlation_data"`
		ContentType string            `json:"content_type"`
		User        map[string]string `json:"user_properties"`
	} `json:"properties"`
}

func (p *publication) check() error {
	switch err := topic.CheckName(p.Topic, 0); {
	case err != nil:
		return invalid("topic %.200q %v", p.Topic, err)
	case p.Payload == nil:
		return invalid("payload is required")
	case p.QoS > 2 || p.Properties.Format > 1:
		return invalid("qos must be 0, 1 or 2, and payload_format_indicator 0 or 1")
	case p.Encoding != "" && p.Encoding != "plain" && p.Encoding != "base64":
		return unsupported("the payload_encoding", p.Encoding)
	}
	return nil
}

// send publishes a message that has passed check.
func (r *request) send(p *publication) (reply, error) {
	const noSubscribers = 16
	with := &p.Properties
	m := client.PublishRequest{VirtualHost: r.vhost, Topic: p.Topic, QoS: p.QoS, Retain: p.Retain, Payload: *p.Payload, MQTT: &client.MQTTProperties{
		UTF8: with.Format == 1, ExpirySeconds: with.Expiry, ContentType: with.ContentType, ResponseTopic: with.Response,
	}}
	if p.Encoding == "base64" {
		m.PayloadEncoding = client.Base64
	}
	if with.Correlation != "" {
		m.MQTT.CorrelationData = []byte(with.Correlation)
	}
	for _, name := range slices.Sorted(maps.Keys(with.User)) {
		m.MQTT.UserProperties = append(m.MQTT.UserProperties, client.UserProperty{Name: name, Value: with.User[name]})
	}
	if done, err := r.service.Publish(r.Context(), r.caller, m); !done.Routed {
		return reply{http.StatusAccepted, fields{"reason_code": noSubscribers, "message": "no_matching_subscribers"}}, err
	}
	var id [16]byte
	rand.Read(id[:])
	return reply{http.StatusOK, fields{"id": fmt.Sprintf("%X", id)}}, nil
}

func (r *request) decodeMessages(into any) error {
	return r.decodeUpTo(httpapi.MessageBody, r.service.MayConnect(r.caller, r.vhost), into)
}

func publish(r *request) (any, error) {
	var p publication
	if err := cmp.Or(r.decodeMessages(&p), p.check()); err != nil {
		return nil, err
	}
	return r.send(&p)
}

// maxBulk bounds the items of one request.
const maxBulk = 1000

// publishBulk publishes in order, and nothing if a message is malformed. It has the highest status of its messages.
func publishBulk(r *request) (any, error) {
	const failed = 128
	var all []publication
	if err := r.decodeMessages(&all); err != nil {
		return nil, err
	}
	if len(all) > maxBulk {
		return nil, invalid("there are %d messages, the maximum is %d", len(all), maxBulk)
	}
	for i := range all {
		if err := all[i].check(); err != nil {
			return nil, invalid("message %d: %v", i, err)
		}
	}
	status, results := http.StatusOK, []any{}
	for i := range all {
		one, err := r.send(&all[i])
		if err != nil {
			one = reply{httpapi.StatusOf(err), fields{"reason_code": failed, "message": httpapi.AuditError(r.Request, r.caller, err).Error()}}
		}
		if one.status == http.StatusInternalServerError {
			return nil, err
		}
		status, results = max(status, one.status), append(results, one.body)
	}
	return reply{status, results}, nil
}

func showRetained(m client.Message) fields { return fields{"topic": m.Topic, "qos": m.QoS} }

func listRetained(r *request) (any, error) {
	p, err := pageOf(r, slices.Values([]fields{}), nil)
	if err != nil {
		return nil, err
	}
	l, err := r.service.Retained(r.caller, management.Query{ // it reads only the page from the disk
		VirtualHost: r.vhost, Filter: r.query.Get("topic"), Page: int(p.Meta.Page), PageSize: int(p.Meta.Limit), Truncate: 1,
	})
	if err = cmp.Or(err, r.caller.Reserve(min(p.Meta.Limit, int64(l.Filtered))*itemBytes, "a page")); err != nil {
		return nil, err
	}
	p.Data, p.Meta.Count, p.Meta.HasNext = slices.AppendSeq(p.Data, management.Map(l.Items, showRetained)), int64(l.Filtered), l.Page < l.PageCount
	return p, nil
}

func getRetained(r *request) (any, error) {
	if err := topic.CheckName(r.args[0], 0); err != nil {
		return nil, invalid("topic %.200q %v", r.args[0], err)
	}
	l, err := r.service.Retained(r.caller, management.Query{VirtualHost: r.vhost, Filter: r.args[0]})
	if err != nil {
		return nil, err
	}
	for m := range l.Items {
		if err := r.caller.Reserve(4*int64(m.PayloadBytes), "a message"); err != nil {
			return nil, err
		}
		shown := showRetained(m)
		if shown["payload"] = m.Payload; m.PayloadEncoding != client.Base64 {
			shown["payload"] = base64.StdEncoding.EncodeToString([]byte(m.Payload))
		}
		return shown, nil
	}
	return nil, missing("retained message on", r.args[0])
}

func deleteRetained(r *request) (any, error) {
	removed, err := r.service.DeleteRetained(r.Context(), r.caller, r.vhost, r.args[0])
	if err == nil && removed.Messages == 0 {
		err = missing("retained message on", r.args[0])
	}
	return nil, err
}

func clearRetained(r *request) (any, error) {
	_, err := r.service.DeleteRetained(r.Context(), r.caller, r.vhost, "#")
	return nil, err
}
