package template

import (
	"encoding/base64"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// The bounds of a webhook's settings.
const (
	maxHeaders   = 64
	maxSecrets   = 64
	maxNameBytes = 128
)

// reservedHeaders belong to HTTP itself, or to the signature.
var reservedHeaders = []string{
	"connection", "content-length", "expect", "host", "keep-alive", "proxy-connection", "te", "trailer", "transfer-encoding", "upgrade",
	"webhook-id", "webhook-signature", "webhook-timestamp",
}

// A Webhook has the parsed settings of a link's end that is a web service.
type Webhook struct {
	URLs    []*Template
	Headers []NamedHeader
	// Body is nil if the end has none.
	Body *Template
	// SigningKey is nil if requests are not signed.
	SigningKey []byte
}

// A NamedHeader is a header of a request.
type NamedHeader struct {
	Name  string
	Value *Template
}

// A Parser parses the texts of a webhook: Parse for a link, and its statement's method for a rule.
type Parser = func(text string, syntax Syntax, secrets map[string]string) (*Template, error)

// ParseWebhook parses the settings of an end. Its error begins with the name of a field.
func ParseWebhook(e *object.LinkEnd, parse Parser) (*Webhook, error) {
	w, secrets := new(Webhook), e.HTTP.Secrets
	if len(e.HTTP.Headers) > maxHeaders || len(secrets) > maxSecrets {
		return nil, fmt.Errorf("http: the maximum is %d headers and %d secrets", maxHeaders, maxSecrets)
	}
	for _, name := range slices.Sorted(maps.Keys(secrets)) {
		if !isName(name, "-_") {
			return nil, fmt.Errorf("http.secrets: the name %.64q must have 1 to %d letters, digits, hyphens and underscores", name, maxNameBytes)
		}
	}
	for i, text := range e.URLs {
		t, err := parse(text, URL, secrets)
		if err != nil {
			return nil, fmt.Errorf("urls[%d]: %w", i, err)
		}
		w.URLs = append(w.URLs, t)
	}
	for _, name := range slices.Sorted(maps.Keys(e.HTTP.Headers)) {
		if err := w.addHeader(e, name, parse); err != nil {
			return nil, fmt.Errorf("http.headers: %.64q: %w", name, err)
		}
	}
	if err := w.setBody(&e.HTTP, parse); err != nil {
		return nil, fmt.Errorf("http.body: %w", err)
	}
	if key, ok := strings.CutPrefix(e.HTTP.SigningKey, "whsec_"); ok {
		var err error
		if w.SigningKey, err = base64.RawStdEncoding.DecodeString(strings.TrimRight(key, "=")); err != nil || len(w.SigningKey) == 0 {
			return nil, errors.New("http.signingKey begins with whsec_, so the rest must be Base64")
		}
	} else if key != "" {
		w.SigningKey = []byte(key)
	}
	return w, nil
}

func isName(name, signs string) bool {
	for _, c := range []byte(name) {
		if !isAlphanumeric(c) && strings.IndexByte(signs, c) < 0 {
			return false
		}
	}
	return name != "" && len(name) <= maxNameBytes
}

// Header returns the value of a header; nil if there is none.
func (w *Webhook) Header(name string) *Template {
	for _, h := range w.Headers {
		if strings.EqualFold(h.Name, name) {
			return h.Value
		}
	}
	return nil
}

func (w *Webhook) addHeader(e *object.LinkEnd, name string, parse Parser) error {
	switch lower := strings.ToLower(name); {
	case !isName(name, "!#$%&'*+-.^_`|~"): // RFC 9110 §5.6.2
		return errors.New("this is not the name of a header")
	case slices.Contains(reservedHeaders, lower):
		return errors.New("the link sets this header itself")
	case w.Header(name) != nil:
		return errors.New("the header is there twice")
	case lower == "authorization" && e.Username+e.Password != "":
		return errors.New("username and password set this header: leave one or the other out")
	}
	value, err := parse(e.HTTP.Headers[name], Header, e.HTTP.Secrets)
	if err == nil {
		w.Headers = append(w.Headers, NamedHeader{name, value})
	}
	return err
}

// setBody parses the body in the syntax of its content type.
func (w *Webhook) setBody(settings *object.LinkWebhook, parse Parser) (err error) {
	if settings.Body == "" && settings.BatchSize == 0 {
		return nil
	}
	syntax := JSON
	if contentType := w.Header("Content-Type"); contentType != nil {
		if !contentType.IsConstant() {
			return errors.New("the header Content-Type decides how values are escaped, and must not have placeholders")
		}
		if syntax, err = syntaxOfMedia(contentType.tail); err != nil {
			return err
		}
	}
	if settings.BatchSize > 0 && syntax != JSON {
		return errors.New("a batch is a JSON array: the header Content-Type must be a type of JSON")
	}
	if settings.Body != "" {
		w.Body, err = parse(settings.Body, syntax, settings.Secrets)
	}
	if err != nil && w.Header("Content-Type") == nil {
		return fmt.Errorf("%w (a body is JSON unless the header Content-Type says otherwise)", err)
	}
	return err
}

func syntaxOfMedia(contentType string) (Syntax, error) {
	media, _, _ := strings.Cut(strings.ToLower(contentType), ";")
	switch media = strings.TrimSpace(media); {
	case strings.HasSuffix(media, "json"):
		return JSON, nil
	case strings.HasSuffix(media, "xml"), media == "text/html":
		return XML, nil
	case media == "application/x-www-form-urlencoded":
		return Form, nil
	case strings.HasPrefix(media, "multipart/"):
		return 0, errors.New("values cannot be escaped for a multipart Content-Type")
	}
	return Text, nil
}
