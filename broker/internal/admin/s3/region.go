package s3

import (
	"net/http"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/signer"
)

const (
	defaultRegion = "us-east-1"
	// globalEndpoint has the client choose the endpoint of the region.
	globalEndpoint = "s3.amazonaws.com"
	// fallbackEndpoint is where the client sends the requests for a region that is not in its table, whichever endpoint of AWS it was given.
	fallbackEndpoint = "s3.dualstack." + defaultRegion + ".amazonaws.com"
)

// A regionalTransport takes the requests for fallbackEndpoint to the endpoint of their region.
type regionalTransport struct {
	http.RoundTripper
	endpoint, region string
	credentials      *credentials.Credentials
}

// inRegion returns a transport for a client with an endpoint and options.
func inRegion(t http.RoundTripper, endpoint string, o *minio.Options) http.RoundTripper {
	if o.Region == defaultRegion {
		return t
	}
	if endpoint == globalEndpoint {
		endpoint = "s3.dualstack." + o.Region + ".amazonaws.com"
		if strings.HasPrefix(o.Region, "cn-") {
			endpoint += ".cn"
		}
	}
	return regionalTransport{t, endpoint, o.Region, o.Creds}
}

// RoundTrip implements http.RoundTripper. The signature covers the host, so it is made again.
func (t regionalTransport) RoundTrip(r *http.Request) (*http.Response, error) {
	bucket, isAstray := strings.CutSuffix(r.URL.Host, fallbackEndpoint)
	if !isAstray {
		return t.RoundTripper.RoundTrip(r)
	}
	keys, err := t.credentials.GetWithContext(nil) // the client has just used them
	if err != nil {
		return nil, err
	}
	r = r.Clone(r.Context())
	r.Host, r.URL.Host = bucket+t.endpoint, bucket+t.endpoint
	return t.RoundTripper.RoundTrip(signer.SignV4(*r, keys.AccessKeyID, keys.SecretAccessKey, keys.SessionToken, t.region))
}
