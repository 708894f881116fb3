package s3

import (
	"cmp"
	"context"
	"encoding/json"
	"encoding/xml"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/netip"
	"net/url"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	identityTimeout  = 30 * time.Second
	maxIdentityBytes = 1 << 20 // of a response
	identityAttempts = 4       // a NetworkPolicy admits a new pod only some time after its start
	identityInterval = 2 * time.Second
)

// credentialsOf returns the credentials that the environment names: keys, a web identity, or a container's agent. There is no
// default, so the metadata service of a node is never asked; the client's own providers would fall back to it.
func credentialsOf(env func(string) string, region string) (*credentials.Credentials, error) {
	var from *identity
	var err error
	switch key, secret := env("AWS_ACCESS_KEY_ID"), env("AWS_SECRET_ACCESS_KEY"); {
	case key != "" && secret != "":
		return credentials.NewStaticV4(key, secret, env("AWS_SESSION_TOKEN")), nil
	case key == "" && secret == "" && env("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		from, err = webIdentity(env, region)
	case key == "" && secret == "" && env("AWS_CONTAINER_CREDENTIALS_FULL_URI") != "":
		from, err = containerIdentity(env)
	default:
		err = errors.New("set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY to the credentials of the bucket, or give the pod's ServiceAccount a cloud identity")
	}
	if err != nil {
		return nil, err
	}
	return credentials.New(from), nil
}

// An identity exchanges a token for temporary credentials. It reads the token each time, since the kubelet replaces it.
type identity struct {
	credentials.Expiry
	service   string // for errors
	tokenFile string // empty if there is no token
	transport *http.Transport
	request   func(ctx context.Context, token string) (*http.Request, error)
	decode    func([]byte, any) error
}

// webIdentity returns the identity of IAM roles for service accounts, which calls AssumeRoleWithWebIdentity.
func webIdentity(env func(string) string, region string) (*identity, error) {
	role := env("AWS_ROLE_ARN")
	if role == "" {
		return nil, errors.New("AWS_WEB_IDENTITY_TOKEN_FILE needs AWS_ROLE_ARN")
	}
	// The endpoint of the store is no fallback: the author of a MessageBroker chooses it, and it would get the token.
	endpoint := cmp.Or(env("AWS_ENDPOINT_URL_STS"), regionalSTS(region))
	u, err := url.Parse(endpoint)
	if err != nil || !mayGetToken(u) {
		return nil, fmt.Errorf("no STS endpoint for region %q: correct AWS_REGION, or set AWS_ENDPOINT_URL_STS to https://HOST:PORT", region)
	}
	t, err := transport(u.Scheme == "https", env("AWS_CA_BUNDLE"))
	if err != nil {
		return nil, err
	}
	request := func(ctx context.Context, token string) (*http.Request, error) {
		form := url.Values{
			"Action": {"AssumeRoleWithWebIdentity"}, "Version": {"2011-06-15"}, "RoleArn": {role},
			"RoleSessionName": {cmp.Or(env("AWS_ROLE_SESSION_NAME"), "turnstone")}, "WebIdentityToken": {token},
		}
		r, err := http.NewRequestWithContext(ctx, http.MethodPost, endpoint, strings.NewReader(form.Encode()))
		if err == nil {
			r.Header.Set("Content-Type", "application/x-www-form-urlencoded")
		}
		return r, err
	}
	return &identity{service: "STS", tokenFile: env("AWS_WEB_IDENTITY_TOKEN_FILE"), transport: t, request: request, decode: xml.Unmarshal}, nil
}

// regionName excludes texts such as s3, with which the host of STS would be the host of a bucket.
var regionName = regexp.MustCompile(`^[a-z]{2,4}(-[a-z]+)+-\d+$`)

// regionalSTS returns the endpoint of STS in a region; empty for a text that would name another host.
func regionalSTS(region string) string {
	switch {
	case !regionName.MatchString(region):
		return ""
	case strings.HasPrefix(region, "cn-"):
		return "https://sts." + region + ".amazonaws.com.cn"
	}
	return "https://sts." + region + ".amazonaws.com"
}

// containerIdentity returns the identity of EKS Pod Identity, which asks an agent on the node.
func containerIdentity(env func(string) string) (*identity, error) {
	endpoint := env("AWS_CONTAINER_CREDENTIALS_FULL_URI")
	u, err := url.Parse(endpoint)
	if err != nil || !mayGetToken(u) {
		return nil, fmt.Errorf("AWS_CONTAINER_CREDENTIALS_FULL_URI: %q: want https, a loopback address or the agent of EKS Pod Identity", endpoint)
	}
	t, err := transport(u.Scheme == "https", env("AWS_CA_BUNDLE"))
	if err != nil {
		return nil, err
	}
	t.Proxy = nil // the agent is on the node
	request := func(ctx context.Context, token string) (*http.Request, error) {
		r, err := http.NewRequestWithContext(ctx, http.MethodGet, endpoint, nil)
		if err == nil && token != "" {
			r.Header.Set("Authorization", token)
		}
		return r, err
	}
	return &identity{service: "the credentials agent", tokenFile: env("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"), transport: t, request: request, decode: json.Unmarshal}, nil
}

// agents are the addresses of the agent of EKS Pod Identity.
var agents = []string{"169.254.170.23", "fd00:ec2::23"}

// mayGetToken reports whether a token stays on the node or is encrypted on its way to a URL.
func mayGetToken(u *url.URL) bool {
	ip, err := netip.ParseAddr(u.Hostname())
	return u.Scheme == "https" && u.Host != "" || u.Scheme == "http" && err == nil && (ip.IsLoopback() || slices.Contains(agents, ip.String()))
}

// granted is a response of STS, in XML, or of an agent, in JSON.
type granted struct {
	Key     string    `xml:"AssumeRoleWithWebIdentityResult>Credentials>AccessKeyId"     json:"AccessKeyId"`
	Secret  string    `xml:"AssumeRoleWithWebIdentityResult>Credentials>SecretAccessKey" json:"SecretAccessKey"`
	Token   string    `xml:"AssumeRoleWithWebIdentityResult>Credentials>SessionToken"    json:"Token"`
	Expires time.Time `xml:"AssumeRoleWithWebIdentityResult>Credentials>Expiration"      json:"Expiration"`
	Code    string    `xml:"Error>Code"                                                  json:"Code"`
}

// An identityError is a failure to get credentials. Like the errors of a store, it has no text of a response but an error code.
type identityError struct{ error }

func (i *identity) Retrieve() (credentials.Value, error) { return i.RetrieveWithCredContext(nil) }

func (i *identity) RetrieveWithCredContext(*credentials.CredContext) (credentials.Value, error) {
	g, temporary, err := i.exchange()
	for n := 1; temporary && n < identityAttempts; n++ {
		time.Sleep(identityInterval)
		g, temporary, err = i.exchange()
	}
	if err != nil {
		return credentials.Value{}, identityError{fmt.Errorf("get credentials from %s: %w", i.service, err)}
	}
	i.SetExpiration(g.Expires, credentials.DefaultExpiryWindow)
	return credentials.Value{AccessKeyID: g.Key, SecretAccessKey: g.Secret, SessionToken: g.Token, Expiration: g.Expires, SignerType: credentials.SignatureV4}, nil
}

// exchange sends one request, and reports whether its failure may be temporary. It follows no redirect.
func (i *identity) exchange() (g granted, temporary bool, err error) {
	var token []byte
	if i.tokenFile != "" {
		if token, err = os.ReadFile(i.tokenFile); err != nil {
			return g, false, err
		}
	}
	ctx, cancel := context.WithTimeout(context.Background(), identityTimeout)
	defer cancel()
	request, err := i.request(ctx, strings.TrimSpace(string(token)))
	if err != nil {
		return g, false, err
	}
	request.Close = true // the next request is many minutes away
	response, err := i.transport.RoundTrip(request)
	if err != nil {
		return g, true, unquoted(err)
	}
	defer response.Body.Close()
	body, err := io.ReadAll(io.LimitReader(response.Body, maxIdentityBytes))
	if err == nil {
		err = i.decode(body, &g)
	}
	switch status := response.StatusCode; {
	case status != http.StatusOK:
		answer := fmt.Sprintf("HTTP %d", status)
		if errorCode.MatchString(g.Code) {
			answer = g.Code
		}
		return g, status >= http.StatusInternalServerError || status == http.StatusTooManyRequests, errors.New("it answers " + answer)
	case err != nil || g.Key == "" || g.Secret == "":
		return g, false, errors.New("its response has no credentials")
	}
	return g, false, nil
}
