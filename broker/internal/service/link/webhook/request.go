package webhook

import (
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/template"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

const (
	// maxLineBytes bounds a URL, and the value of a header.
	maxLineBytes = 8 << 10
	// maxBatchBytes bounds the body of a request with several messages. It is below the defaults of common servers.
	maxBatchBytes = 1_000_000
)

// A request has one message, or a batch.
type request struct {
	messages []*message.Message
	// lines are the filled templates of the URLs, and then those of the headers.
	lines []string
	body  []byte
}

// gather returns a request for as many of the messages, from the first on, as fit into one. Its error is about the first message.
func (s *service) gather(messages []*message.Message) (*request, error) {
	r, now, header := new(request), time.Now().UnixMilli(), mapping.Formats{Logger: s.Logger}.Header
	for i, m := range messages {
		in := &template.Input{Message: m, Payload: mapping.Payload(m), Header: header, Time: now}
		lines, err := s.fillLines(in)
		var body []byte
		if err == nil {
			body, err = s.appendBody(r.body, in)
		}
		if i == 0 && err != nil {
			return nil, err
		}
		if i > 0 && (err != nil || !slices.Equal(lines, r.lines) || len(body) >= maxBatchBytes) {
			break
		}
		r.messages, r.lines, r.body = messages[:i+1], lines, body
	}
	if s.End.HTTP.BatchSize > 0 {
		r.body[0] = '[' // in place of the first comma
		r.body = append(r.body, ']')
	}
	return r, nil
}

func (s *service) fillLines(in *template.Input) (lines []string, err error) {
	var line []byte
	for i, t := range s.settings.URLs {
		if line, err = t.Append(line[:0], in, maxLineBytes); err != nil {
			return nil, fmt.Errorf("cannot fill urls[%d] with the message: %w", i, err)
		}
		lines = append(lines, string(line))
	}
	for _, h := range s.settings.Headers {
		if line, err = h.Value.Append(line[:0], in, maxLineBytes); err != nil {
			return nil, fmt.Errorf("cannot fill the header %s with the message: %w", h.Name, err)
		}
		lines = append(lines, string(line))
	}
	return lines, nil
}

// appendBody appends a message's body; in a batch, behind a comma.
func (s *service) appendBody(dst []byte, in *template.Input) ([]byte, error) {
	batched := s.End.HTTP.BatchSize > 0
	if batched {
		dst = append(dst, ',')
	}
	switch {
	case s.settings.Body != nil:
		dst, err := s.settings.Body.Append(dst, in, maxBatchBytes+2*int(min(s.MaxMessageBytes, 1<<29)))
		if err != nil {
			return nil, fmt.Errorf("cannot fill the body with the message: %w", err)
		}
		return dst, nil
	case batched:
		return appendEnvelope(dst, in), nil
	}
	return in.Payload, nil
}

// appendEnvelope appends a message as a JSON object. Its headers are those that a client of MQTT 5 would get.
func appendEnvelope(dst []byte, in *template.Input) []byte {
	m := in.Message
	dst = template.AppendJSONString(append(dst, `{"topic":`...), m.Topic())
	dst = template.AppendJSONString(append(dst, `,"exchange":`...), m.Exchange)
	dst = template.AppendJSONString(append(dst, `,"routingKey":`...), m.RoutingKey())
	dst = template.AppendJSONString(append(dst, `,"clientId":`...), m.ClientID())
	dst = fmt.Appendf(dst, `,"qos":%d,"retain":%t`, m.QoS, m.Retain)
	properties := mapping.AppendMQTT(nil, m)
	contentType, _ := properties.Get(packet.ContentType)
	dst = template.AppendJSONString(append(dst, `,"contentType":`...), contentType.Bytes)
	dst = append(dst, `,"headers":{`...)
	seen := make(map[string]bool)
	for id, v := range properties.All() {
		if id != packet.UserProperty || seen[string(v.Name)] {
			continue
		}
		if len(seen) > 0 {
			dst = append(dst, ',')
		}
		seen[string(v.Name)] = true
		dst = template.AppendJSONString(append(template.AppendJSONString(dst, v.Name), ':'), v.Text)
	}
	if utf8.Valid(in.Payload) {
		return append(template.AppendJSONString(append(dst, `},"payload":`...), in.Payload), '}')
	}
	return append(base64.StdEncoding.AppendEncode(append(dst, `},"payloadBase64":"`...), in.Payload), `"}`...)
}

// header returns the header of a request, signed as Standard Webhooks specifies.
func (s *service) header(r *request, id string) http.Header {
	now := strconv.FormatInt(time.Now().Unix(), 10)
	h := http.Header{"User-Agent": {"Turnstone"}, "Content-Type": {s.contentType(r)}, "Webhook-Id": {id}, "Webhook-Timestamp": {now}}
	for i, named := range s.settings.Headers {
		h.Set(named.Name, r.lines[len(s.settings.URLs)+i])
	}
	if e := s.End; e.Username+e.Password != "" {
		h.Set("Authorization", "Basic "+base64.StdEncoding.EncodeToString([]byte(e.Username+":"+e.Password)))
	}
	if s.settings.SigningKey != nil {
		h.Set("Webhook-Signature", sign(s.settings.SigningKey, id, now, r.body))
	}
	return h
}

func sign(key []byte, id, timestamp string, body []byte) string {
	mac := hmac.New(sha256.New, key)
	mac.Write([]byte(id + "." + timestamp + "."))
	mac.Write(body)
	return "v1," + base64.StdEncoding.EncodeToString(mac.Sum(nil))
}

// contentType returns the type of a request's body, unless a header of the settings replaces it.
func (s *service) contentType(r *request) string {
	if s.settings.Body != nil || s.End.HTTP.BatchSize > 0 {
		return "application/json"
	}
	if len(r.messages) == 0 { // the result of a rule
		if json.Valid(r.body) {
			return "application/json"
		}
		return "application/octet-stream"
	}
	v, _ := mapping.AppendMQTT(nil, r.messages[0]).Get(packet.ContentType)
	if text := string(v.Bytes); text != "" && len(text) <= maxLineBytes && !strings.ContainsFunc(text, unicode.IsControl) {
		return text
	}
	return "application/octet-stream"
}

// An attempt is the id of a request and the digest of its messages. Messages have no identity, and an id that is made of their content
// would make a receiver drop a second message with the same content. So an id is random, and only a failed request's is used again.
type attempt struct {
	id     string
	digest [sha256.Size]byte
}

// idOf returns the id for a request.
func (s *service) idOf(r *request) string {
	if s.failed.id != "" && s.failed.digest == r.digest() {
		return s.failed.id
	}
	return "msg_" + rand.Text()
}

func (r *request) digest() (sum [sha256.Size]byte) {
	h := sha256.New()
	for _, m := range r.messages {
		fmt.Fprintf(h, "%q %q %d %d ", m.Exchange, m.Key, len(m.Properties), len(m.Payload))
		h.Write(m.Properties)
		h.Write(m.Payload)
	}
	h.Sum(sum[:0])
	return sum
}
