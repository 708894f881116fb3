package fleet

import (
	"bytes"
	"cmp"
	"context"
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"time"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/testkit/certs"
)

// The access key of the back end, and the defaults of a fleet.
const (
	keyID     = "back-end"
	secretKey = "key-of-the-back-end-in-tests"
	region    = "us-east-1"
	arnPrefix = "arn:aws:iot:" + region + ":000000000000:"
)

// The services in signatures.
const (
	Control = "iot"
	Data    = "iotdata"
)

// AddKey creates the user as whom an API signs, with all permissions in the virtual host "/".
func AddKey(ctx context.Context, c *admin.Client) error {
	user, userErr := object.New(object.KindUser, "", keyID, object.UserSpec{NoPassword: true, PrimaryKey: secretKey, Tags: []string{"policymaker"}})
	permission, err := object.New(object.KindPermission, "/", keyID, object.PermissionSpec{Configure: ".*", Write: ".*", Read: ".*"})
	if err = errors.Join(userErr, err); err != nil {
		return err
	}
	response, err := c.Apply(ctx, admin.ApplyRequest{Owner: "*", Changes: []object.Change{{Object: user}, {Object: permission}}})
	for _, r := range response.Results {
		if r.Reason != "" {
			return fmt.Errorf("create the user %s: %s", keyID, r.Message)
		}
	}
	return err
}

// An API sends signed requests without TLS, on connections that it keeps. It repeats no refused request, and is safe for concurrent use.
type API struct {
	broker    Broker
	transport *http.Transport
}

// NewAPI returns an API that the caller must close.
func NewAPI(b Broker) *API {
	const maxIdle = 1024
	dial := func(context.Context, string, string) (net.Conn, error) { return b.Dial() }
	return &API{b, &http.Transport{DialContext: dial, MaxIdleConnsPerHost: maxIdle, DisableCompression: true}}
}

// Close closes the connections.
func (a *API) Close() { a.transport.CloseIdleConnections() }

// A Call is a request of HTTP.
type Call struct {
	Service, Method string
	// Target is a path that needs no escapes, with a query that is sorted.
	Target    string
	Principal string // for the header x-amzn-principal; may be empty
	Body      any    // for JSON; may be nil
}

// Do makes a call, and decodes the response into result unless that is nil. The error of a negative response is a *Refusal.
func (a *API) Do(ctx context.Context, c Call, result any) (err error) {
	name := c.Method + " " + c.Target
	defer a.broker.track(name)()
	var body []byte
	if c.Body != nil {
		if body, err = json.Marshal(c.Body); err != nil {
			return err
		}
	}
	r, err := http.NewRequestWithContext(ctx, c.Method, "http://localhost"+c.Target, bytes.NewReader(body)) // the socket comes from Broker.Dial
	if err != nil {
		return err
	}
	if c.Principal != "" {
		r.Header.Set("X-Amzn-Principal", c.Principal)
	}
	Sign(r, body, c.Service, keyID, secretKey)
	response, err := a.transport.RoundTrip(r)
	if err != nil {
		return fmt.Errorf("%s: %w", name, err)
	}
	defer response.Body.Close()
	switch body, err = io.ReadAll(response.Body); {
	case err != nil:
		return fmt.Errorf("%s: %w", name, err)
	case response.StatusCode != http.StatusOK:
		return &Refusal{name, response.StatusCode, response.Header.Get("X-Amzn-Errortype"), string(body)}
	case result != nil:
		return json.Unmarshal(body, result)
	}
	return nil
}

// Sign adds a Signature Version 4 to a request whose URL is as in Call.Target.
func Sign(r *http.Request, body []byte, service, id, secret string) {
	now := time.Now().UTC().Format("20060102T150405Z")
	r.Header.Set("X-Amz-Date", now)
	names, headers := "host;x-amz-date", "host:"+r.Host+"\nx-amz-date:"+now+"\n"
	if p := r.Header.Get("X-Amzn-Principal"); p != "" {
		names, headers = names+";x-amzn-principal", headers+"x-amzn-principal:"+p+"\n"
	}
	canonical := strings.Join([]string{r.Method, r.URL.Path, r.URL.RawQuery, headers, names, hash(body)}, "\n")
	scope := []string{now[:len("20060102")], region, service, "aws4_request"}
	scopeText := strings.Join(scope, "/")
	key := []byte("AWS4" + secret)
	for _, text := range append(scope, "AWS4-HMAC-SHA256\n"+now+"\n"+scopeText+"\n"+hash([]byte(canonical))) { // the last key is the signature
		mac := hmac.New(sha256.New, key)
		mac.Write([]byte(text))
		key = mac.Sum(nil)
	}
	r.Header.Set("Authorization", fmt.Sprintf("AWS4-HMAC-SHA256 Credential=%s/%s, SignedHeaders=%s, Signature=%x", id, scopeText, names, key))
}

func hash(content []byte) string {
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:])
}

// fields is a JSON object.
type fields = map[string]any

// create is Do for a control operation that may have taken effect before.
func (a *API) create(ctx context.Context, method, target string, body fields) error {
	err := a.Do(ctx, Call{Service: Control, Method: method, Target: target, Body: body}, nil)
	if strings.HasPrefix(refusalOf(err).Code, "ResourceAlreadyExists") {
		return nil
	}
	return err
}

// CreatePolicy creates a policy that allows an action on a resource, unless one has the name.
func (a *API) CreatePolicy(ctx context.Context, name, action, resource string) error {
	document := fmt.Sprintf(`{"Version":"2012-10-17","Statement":[{"Effect":"Allow","Action":%q,"Resource":%q}]}`, action, resource)
	return a.create(ctx, http.MethodPost, "/policies/"+name, fields{"policyDocument": document})
}

// AddCertificate registers an active certificate with a policy.
func (a *API) AddCertificate(ctx context.Context, c tls.Certificate, policy string) error {
	if err := a.create(ctx, http.MethodPost, "/certificate/register-no-ca", fields{"certificatePem": string(certs.PEM(c)), "status": "ACTIVE"}); err != nil {
		return err
	}
	return a.create(ctx, http.MethodPut, "/target-policies/"+policy, fields{"target": arnOf(c)})
}

// AddDevice is AddCertificate, and creates a thing that has the certificate.
func (a *API) AddDevice(ctx context.Context, thing string, c tls.Certificate, policy string) error {
	if err := cmp.Or(a.create(ctx, http.MethodPost, "/things/"+thing, fields{}), a.AddCertificate(ctx, c, policy)); err != nil {
		return err
	}
	return a.Do(ctx, Call{Service: Control, Method: http.MethodPut, Target: "/things/" + thing + "/principals", Principal: arnOf(c)}, nil)
}
