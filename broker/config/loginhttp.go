package config

import (
	"fmt"
	"maps"
	"net/url"
	"regexp"
	"slices"
	"strings"

	"golang.org/x/net/http/httpguts"
)

// An HTTPSource asks a web service about logins, and optionally about each right. Exactly one of RabbitMQ and EMQX is set.
type HTTPSource struct {
	RabbitMQ *RabbitMQService `json:"rabbitmq,omitempty"`
	EMQX     *EMQXService     `json:"emqx,omitempty"`
	// Headers are sent with every request.
	Headers []HTTPHeader `json:"headers,omitempty"`
	TLS     ClientTLS    `json:"tls,omitzero"`
}

// An HTTPHeader is a header of the broker's requests. It has Value or ValueFile.
type HTTPHeader struct {
	Name      string `json:"name"`
	Value     string `json:"value,omitempty"`
	ValueFile string `json:"valueFile,omitempty"`
}

// A RabbitMQService is a web service that was written for rabbitmq_auth_backend_http. Its attribute is tag.
type RabbitMQService struct {
	// UserURL is asked about a login.
	UserURL string `json:"userURL"`
	// VirtualHostURL, ResourceURL and TopicURL are asked about rights. Without all three, users have only the source's grants.
	VirtualHostURL string `json:"virtualHostURL,omitempty"`
	ResourceURL    string `json:"resourceURL,omitempty"`
	TopicURL       string `json:"topicURL,omitempty"`
	// Method is post or get. The default is post.
	Method string `json:"method,omitempty"`
}

// An EMQXService is a web service that was written for EMQX. Its attributes are the fields of its answer to a login.
type EMQXService struct {
	// Authentication is the request about a login.
	Authentication EMQXRequest `json:"authentication"`
	// Authorization is the request about a topic. Without it, users have only their acl and the source's grants.
	Authorization *EMQXRequest `json:"authorization,omitempty"`
}

// An EMQXRequest is a request with placeholders such as ${username} in the path and the query of its URL, and in the values of its body.
type EMQXRequest struct {
	URL string `json:"url"`
	// Method is post or get. The default is post. With get, the body's fields are in the query.
	Method string `json:"method,omitempty"`
	// Form sends the body as application/x-www-form-urlencoded instead of JSON.
	Form bool              `json:"form,omitempty"`
	Body map[string]string `json:"body,omitempty"`
}

// EMQXPlaceholder matches a placeholder in an EMQXRequest. Its group is the name.
var EMQXPlaceholder = regexp.MustCompile(`\$\{([^}]*)\}`)

// formerPlaceholder matches a value that is a placeholder of EMQX 4.
var formerPlaceholder = regexp.MustCompile(`^%[a-zA-Z]$`)

// Placeholders returns the names of the request's placeholders, sorted.
func (r *EMQXRequest) Placeholders() (names []string) {
	for _, text := range slices.AppendSeq([]string{r.URL}, maps.Values(r.Body)) {
		for _, found := range EMQXPlaceholder.FindAllStringSubmatch(text, -1) {
			names = append(names, found[1])
		}
	}
	slices.Sort(names)
	return slices.Compact(names)
}

// UserPlaceholder returns the placeholder whose value is the user's name in the broker; empty if there is none. Only a value that the
// service gets can count as verified.
func (e *EMQXService) UserPlaceholder() string {
	for _, name := range []string{"username", "cert_common_name", "cert_subject", "clientid"} {
		if slices.Contains(e.Authentication.Placeholders(), name) {
			return name
		}
	}
	return ""
}

// DecidesRights reports whether the service is asked about rights, and not only about logins.
func (h *HTTPSource) DecidesRights() bool {
	return h.RabbitMQ != nil && h.RabbitMQ.ResourceURL != "" || h.EMQX != nil && h.EMQX.Authorization != nil
}

// AsksAboutQoSOrRetain reports whether the questions about topics have the QoS or the retain flag.
func (h *HTTPSource) AsksAboutQoSOrRetain() bool {
	return h.EMQX != nil && h.EMQX.Authorization != nil &&
		slices.ContainsFunc(h.EMQX.Authorization.Placeholders(), func(name string) bool { return name == "qos" || name == "retain" })
}

func (s *LoginSource) validateHTTP(errs *problems) {
	h := s.HTTP
	errs.addIf((h.RabbitMQ == nil) == (h.EMQX == nil), "http: needs either rabbitmq or emqx, for the dialect of the service")
	errs.addIf(s.InternalUsers && h.DecidesRights(), "internalUsers: such users have the broker's rights, so keep only the service's URL for logins")
	for i, header := range h.Headers {
		key := fmt.Sprintf("http.headers[%d]", i)
		errs.addIf(!httpguts.ValidHeaderFieldName(header.Name), "%s.name: is no name of a header, such as Authorization", key)
		errs.addIf(strings.EqualFold(header.Name, "Content-Type"), "%s: the broker sets Content-Type: remove it; for emqx, form: true posts a form", key)
		errs.addIf((header.Value == "") == (header.ValueFile == ""), "%s: needs either value or valueFile", key)
		errs.addIf(!httpguts.ValidHeaderFieldValue(header.Value), "%s.value: must be one line without control characters", key)
		errs.addIf(EMQXPlaceholder.MatchString(header.Value), "%s.value: placeholders work only in a URL and in a body", key)
	}
	h.TLS.validate("http.tls", errs)

	if r := h.RabbitMQ; r != nil {
		h.validateURL(errs, "http.rabbitmq.userURL", r.UserURL)
		switch rights := []string{r.VirtualHostURL, r.ResourceURL, r.TopicURL}; {
		case strings.Join(rights, "") == "":
		case slices.Contains(rights, ""):
			errs.add("http.rabbitmq: set all of virtualHostURL, resourceURL and topicURL, or none")
		default:
			h.validateURL(errs, "http.rabbitmq.virtualHostURL", r.VirtualHostURL)
			h.validateURL(errs, "http.rabbitmq.resourceURL", r.ResourceURL)
			h.validateURL(errs, "http.rabbitmq.topicURL", r.TopicURL)
		}
		validateMethod(errs, "http.rabbitmq.method", r.Method)
		s.validateAttributes(errs, "tag")
	}
	if e := h.EMQX; e != nil {
		h.validateRequest(errs, "http.emqx.authentication", &e.Authentication, "password")
		errs.addIf(e.UserPlaceholder() == "", `http.emqx.authentication.body: must name the client, as in {username: "${username}", password: "${password}"}`)
		if e.Authorization != nil {
			h.validateRequest(errs, "http.emqx.authorization", e.Authorization, "topic", "action", "access", "qos", "retain")
		}
	}
}

// validateRequest checks a request, which may use the common placeholders and some further placeholders.
func (h *HTTPSource) validateRequest(errs *problems, key string, r *EMQXRequest, further ...string) {
	h.validateURL(errs, key+".url", r.URL)
	validateMethod(errs, key+".method", r.Method)
	errs.addIf(r.Form && r.Method == "get", "%s.form: a request with the method get has no body", key)
	errs.addIf(slices.ContainsFunc(slices.Collect(maps.Values(r.Body)), formerPlaceholder.MatchString),
		"%s.body: a placeholder of EMQX 4, such as %%P, would be sent as it is: write ${password} and so on", key)
	known := append([]string{"username", "clientid", "peerhost", "cert_subject", "cert_common_name"}, further...)
	for _, name := range r.Placeholders() {
		errs.addIf(!slices.Contains(known, name), "%s: the placeholder ${%s} is not one of %s", key, name, strings.Join(known, ", "))
	}
}

// validateURL does not quote the URL, which may have a secret.
func (h *HTTPSource) validateURL(errs *problems, key, raw string) {
	switch u, err := url.Parse(raw); {
	case err != nil || u.Hostname() == "" || u.Scheme != "https" && u.Scheme != "http" || u.Fragment != "":
		errs.add("%s: must be a URL such as https://users.example.org/auth", key)
	case u.User != nil:
		errs.add("%s: must have no user or password: put Authorization into http.headers, with valueFile", key)
	case u.Scheme == "http" && h.TLS != ClientTLS{}:
		errs.add("%s: it would not use http.tls: write https", key)
	}
}

func validateMethod(errs *problems, key, method string) {
	errs.addIf(method != "" && method != "post" && method != "get", "%s: %q is not post or get", key, method)
}
