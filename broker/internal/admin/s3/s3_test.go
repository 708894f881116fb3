package s3

import (
	"strings"
	"testing"

	"github.com/minio/minio-go/v7"
)

// variables are an environment.
type variables map[string]string

func (v variables) get(name string) string { return v[name] }

var credentialsOnly = variables{"AWS_ACCESS_KEY_ID": "key", "AWS_SECRET_ACCESS_KEY": "secret"}

func TestAddresses(t *testing.T) {
	const name = "turnstone-20261218T030000.000Z.tar.zst"
	for address, want := range map[string]Place{
		"s3://b":                  {bucket: "b"},
		"s3://b/":                 {bucket: "b"},
		"s3://b/team/a":           {bucket: "b", prefix: "team/a/"},
		"s3://b//team/a//":        {bucket: "b", prefix: "team/a/"},
		"s3://b/" + name:          {bucket: "b", name: name},
		"s3://b/team/a/" + name:   {bucket: "b", prefix: "team/a/", name: name},
		"s3://b/team/" + name[1:]: {bucket: "b", prefix: "team/" + name[1:] + "/"},
	} {
		p, err := Open(address, credentialsOnly.get)
		if err != nil || p.bucket != want.bucket || p.prefix != want.prefix || p.name != want.name {
			t.Errorf("%s is %+v, %v", address, p, err)
		}
	}
	for _, address := range []string{"s3://", "s3:///a", "b/a"} {
		if _, err := Open(address, credentialsOnly.get); err == nil || !strings.Contains(err.Error(), "want s3://BUCKET/PREFIX") {
			t.Errorf("%s: %v", address, err)
		}
	}
}

func TestOptions(t *testing.T) {
	for _, c := range []struct {
		more             variables
		endpoint, region string
		secure           bool
		lookup           minio.BucketLookupType
	}{
		{nil, "s3.amazonaws.com", "us-east-1", true, minio.BucketLookupAuto},
		{variables{"AWS_REGION": "eu-west-1", "AWS_DEFAULT_REGION": "x"}, "s3.amazonaws.com", "eu-west-1", true, minio.BucketLookupAuto},
		{variables{"AWS_ENDPOINT_URL": "http://store:9000/", "AWS_DEFAULT_REGION": "x"}, "store:9000", "x", false, minio.BucketLookupPath},
		{variables{"AWS_ENDPOINT_URL": "http://other", "AWS_ENDPOINT_URL_S3": "https://store"}, "store", "us-east-1", true, minio.BucketLookupPath},
	} {
		env := func(name string) string { return credentialsOnly[name] + c.more[name] }
		endpoint, o, err := options(env)
		if err != nil || endpoint != c.endpoint || o.Region != c.region || o.Secure != c.secure || o.BucketLookup != c.lookup {
			t.Errorf("%v: %s, %+v, %v", c.more, endpoint, o, err)
		}
	}
}

// TestPartSize: the largest backup fits into the parts of one upload, and a small one takes little memory.
func TestPartSize(t *testing.T) {
	for _, size := range []int64{0, 1 << 20, 100 << 30, 1 << 40, 5 << 40} {
		part := int64(partSize(size))
		if part < minPart || part*maxParts < size || part > minPart && part > size/maxParts+1<<20 {
			t.Errorf("an upload of %d bytes has parts of %d", size, part)
		}
	}
}
