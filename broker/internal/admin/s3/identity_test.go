package s3

import (
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// cloud starts a mock of STS, of an agent and of a store on a loopback address. The credentials that it grants are named like
// the token and have expired, so that each request to the store needs new ones. The store lists a backup for the token "second".
func cloud(t *testing.T) string {
	const expired = "2001-01-01T00:00:00Z"
	mux := http.NewServeMux()
	mux.HandleFunc("POST /sts", func(w http.ResponseWriter, r *http.Request) {
		token := r.FormValue("WebIdentityToken")
		if token == "wrong" || r.FormValue("RoleArn") != "role" || r.FormValue("Action") != "AssumeRoleWithWebIdentity" {
			http.Error(w, "<ErrorResponse><Error><Code>AccessDenied</Code><Message>private</Message></Error></ErrorResponse>", http.StatusForbidden)
			return
		}
		fmt.Fprintf(w, `<AssumeRoleWithWebIdentityResponse xmlns="https://sts.amazonaws.com/doc/2011-06-15/"><AssumeRoleWithWebIdentityResult><Credentials>`+
			"<AccessKeyId>key</AccessKeyId><SecretAccessKey>secret</SecretAccessKey><SessionToken>%s</SessionToken><Expiration>%s</Expiration>"+
			"</Credentials></AssumeRoleWithWebIdentityResult></AssumeRoleWithWebIdentityResponse>", token, expired)
	})
	mux.HandleFunc("GET /agent", func(w http.ResponseWriter, r *http.Request) {
		token := r.Header.Get("Authorization")
		if token == "wrong" {
			http.Error(w, `{"Code":"AccessDenied","Message":"private"}`, http.StatusForbidden)
			return
		}
		fmt.Fprintf(w, `{"AccessKeyId":"key","SecretAccessKey":"secret","Token":%q,"Expiration":%q}`, token, expired)
	})
	mux.HandleFunc("GET /bucket/", func(w http.ResponseWriter, r *http.Request) {
		name := "other"
		if r.Header.Get("X-Amz-Security-Token") == "second" && strings.Contains(r.Header.Get("Authorization"), "Credential=key/") {
			name = nameIn(2001)
		}
		fmt.Fprintf(w, "<ListBucketResult><Contents><Key>%s</Key></Contents></ListBucketResult>", name)
	})
	l, err := new(net.ListenConfig).Listen(t.Context(), "tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	server := &httptest.Server{Listener: l, Config: &http.Server{Handler: mux}}
	server.Start()
	t.Cleanup(server.Close)
	return server.URL
}

func TestCloudIdentity(t *testing.T) {
	address, file := cloud(t), filepath.Join(t.TempDir(), "token")
	for name, env := range map[string]variables{
		"web identity": {"AWS_WEB_IDENTITY_TOKEN_FILE": file, "AWS_ROLE_ARN": "role"},
		"agent":        {"AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE": file, "AWS_CONTAINER_CREDENTIALS_FULL_URI": address + "/agent"},
	} {
		env["AWS_ENDPOINT_URL_S3"], env["AWS_ENDPOINT_URL_STS"] = address, address+"/sts"
		for _, key := range []string{"AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_ROLE_ARN", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", "AWS_CONTAINER_CREDENTIALS_FULL_URI", "AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"} {
			t.Setenv(key, env[key]) // credentials.IAM reads these itself
		}
		p, err := Open("s3://bucket", env.get)
		if err != nil {
			t.Fatal(err)
		}
		list := func(token string) ([]Object, error) {
			testfile.Write(t, file, token+"\n")
			return p.List(t.Context())
		}
		if _, err := list("wrong"); err == nil || !strings.HasSuffix(err.Error(), "it answers AccessDenied") {
			t.Errorf("%s: a wrong token: %v", name, err)
		}
		for want, token := range []string{"first", "second"} {
			if all, err := list(token); err != nil || len(all) != want {
				t.Errorf("%s: token %s: %v, %v", name, token, all, err)
			}
		}
	}
}

// No request is sent: both functions only look at text.
func TestTokensGoToKnownPlacesOnly(t *testing.T) {
	if mayGetToken(&url.URL{Scheme: "http", Host: "store.invalid"}) {
		t.Error("a token could be sent to another host")
	}
	for region, want := range map[string]string{
		"eu-central-1": "https://sts.eu-central-1.amazonaws.com", "us-gov-west-1": "https://sts.us-gov-west-1.amazonaws.com",
		"cn-north-1": "https://sts.cn-north-1.amazonaws.com.cn", "x.invalid/": "", "": "",
		"s3": "", "s3-eu-west-1": "", // these hosts belong to the owner of a bucket named sts
	} {
		if got := regionalSTS(region); got != want {
			t.Errorf("the region %q has the endpoint %q, want %q", region, got, want)
		}
	}
}
