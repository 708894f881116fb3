package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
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
	credentials.IAM
	service string // for errors
}

// newIdentity returns an identity that sends all its requests to one endpoint. Without an endpoint, IAM would choose among others.
func newIdentity(service, endpoint, tokenFile string, t *http.Transport) *identity {
	t.DisableKeepAlives = true // the next request is many minutes away
	client := &http.Client{Transport: tokenService{t, tokenFile}, Timeout: identityTimeout}
	return &identity{credentials.IAM{Endpoint: endpoint, Client: client}, service}
}

// webIdentity returns the identity of IAM roles for service accounts, which calls AssumeRoleWithWebIdentity.
func webIdentity(env func(string) string, region string) (*identity, error) {
	if env("AWS_ROLE_ARN") == "" {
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
	i := newIdentity("STS", endpoint, env("AWS_WEB_IDENTITY_TOKEN_FILE"), t)
	i.EKSIdentity.RoleSessionName = "turnstone" // unless AWS_ROLE_SESSION_NAME is set
	return i, nil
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
	return newIdentity("the credentials agent", endpoint, env("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE"), t), nil
}

// agents are the addresses of the agent of EKS Pod Identity.
var agents = []string{"169.254.170.23", "fd00:ec2::23"}

// mayGetToken reports whether a token stays on the node or is encrypted on its way to a URL.
func mayGetToken(u *url.URL) bool {
	ip, err := netip.ParseAddr(u.Hostname())
	return u.Scheme == "https" && u.Host != "" || u.Scheme == "http" && err == nil && (ip.IsLoopback() || slices.Contains(agents, ip.String()))
}

// An identityError is a failure to get credentials. Like the errors of a store, it has no text of a response but an error code.
type identityError struct{ error }

// A temporaryError is a failure of a request that may succeed later.
type temporaryError struct{ error }

func (i *identity) RetrieveWithCredContext(c *credentials.CredContext) (credentials.Value, error) {
	for attempt := 1; ; attempt++ {
		v, err := i.IAM.RetrieveWithCredContext(c)
		if err == nil && v.AccessKeyID != "" && v.SecretAccessKey != "" {
			return v, nil
		}
		if _, ok := errors.AsType[temporaryError](err); (ok || errors.Is(err, context.DeadlineExceeded)) && attempt < identityAttempts {
			time.Sleep(identityInterval)
			continue
		}
		if request, ok := errors.AsType[*url.Error](err); ok {
			err = request.Err
		} else if _, ok := errors.AsType[*fs.PathError](err); !ok { // decoders quote the response
			err = errors.New("the token cannot be read, or the response has no credentials")
		}
		return credentials.Value{}, identityError{fmt.Errorf("get credentials from %s: %w", i.service, err)}
	}
}

// A tokenService turns each response but a success into an error, so that no redirect is followed and no message is quoted.
type tokenService struct {
	*http.Transport
	tokenFile string // empty if there is no token
}

// codeInResponse finds the error code of STS, in XML, or of an agent, in JSON.
var codeInResponse = regexp.MustCompile(`(?:<Code>|"Code": ?")([A-Z][A-Za-z0-9]{2,47})["<]`)

func (s tokenService) RoundTrip(r *http.Request) (*http.Response, error) {
	r, err := s.withToken(r)
	if err != nil {
		return nil, err
	}
	response, err := s.Transport.RoundTrip(r)
	if err != nil {
		return nil, temporaryError{unquoted(err)}
	}
	response.Body = http.MaxBytesReader(nil, response.Body, maxIdentityBytes)
	status := response.StatusCode
	if status == http.StatusOK {
		return response, nil
	}
	defer response.Body.Close()
	err = fmt.Errorf("it answers HTTP %d", status)
	body, _ := io.ReadAll(response.Body) // the status suffices
	if code := codeInResponse.FindSubmatch(body); code != nil {
		err = fmt.Errorf("it answers %s", code[1])
	}
	if status >= http.StatusInternalServerError || status == http.StatusTooManyRequests {
		err = temporaryError{err}
	}
	return nil, err
}

// withToken returns a request with the file's token. IAM would also send the final line break of the file.
func (s tokenService) withToken(r *http.Request) (*http.Request, error) {
	if s.tokenFile == "" {
		return r, nil
	}
	file, err := os.ReadFile(s.tokenFile)
	if err != nil {
		return nil, err
	}
	r, token := r.Clone(r.Context()), strings.TrimSpace(string(file))
	if r.Method == http.MethodGet { // to an agent
		r.Header.Set("Authorization", token)
		return r, nil
	}
	if err := r.ParseForm(); err != nil {
		return nil, err
	}
	r.PostForm.Set("WebIdentityToken", token)
	form := r.PostForm.Encode()
	r.Body, r.ContentLength, r.GetBody = io.NopCloser(strings.NewReader(form)), int64(len(form)), nil
	return r, nil
}
