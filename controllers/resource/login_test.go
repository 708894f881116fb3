package resource

import (
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"testing"
	"time"

	corev1 "k8s.io/api/core/v1"
	"sigs.k8s.io/yaml"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/controllers/certificate"
	"github.com/turnstone-mq/turnstone/internal/testkit/golden"
)

// TestScenarios takes a part of a spec, and shows its login sources and the last rule for outgoing connections.
func TestScenarios(t *testing.T) {
	golden.Scenarios(t, func(t *testing.T) func(string) string {
		return func(spec string) string {
			b := broker()
			if err := yaml.UnmarshalStrict([]byte(spec), &b.Spec); err != nil {
				t.Fatal(err)
			}
			sources, err := LoginSources(b, Issuer{Name: "https://cluster.example"})
			if err != nil {
				return err.Error() + "\n"
			}
			var out strings.Builder
			show := func(value any) {
				if err := json.NewEncoder(&out).Encode(value); err != nil {
					t.Fatal(err)
				}
			}
			for _, s := range sources {
				show(s)
			}
			if rules := NetworkPolicy(b, "").Spec.Egress; len(rules) > 0 {
				show(rules[len(rules)-1])
			}
			return out.String()
		}
	})
}

func TestServiceAccountsNeedTheIssuer(t *testing.T) {
	b := broker()
	b.Spec.LoginSources = []v1.LoginSource{{Name: "pods", ServiceAccounts: &v1.ServiceAccountSource{KeysURL: "https://k.example"}}}
	sources, err := LoginSources(b, Issuer{})
	if err != nil || len(sources) != 2 {
		t.Fatalf("got %d sources: %v", len(sources), err)
	}
	for _, s := range sources {
		if s.AsksServer() || s.Token.Issuer == "" {
			t.Errorf("source %q would admit tokens without checking their issuer: %+v", s.Name, *s.Token)
		}
	}
}

func TestAdditionalKeysCanNameASource(t *testing.T) {
	b := broker()
	if err := yaml.UnmarshalStrict([]byte(`
loginSources: [{name: company, token: {issuer: "https://login.example", audiences: [a]}}]
configuration: {additional: {audit: {stdout: true}, auth: {flapping: {maxDisconnects: 9}, pageLogin: {source: company, clientID: page}}}}`), &b.Spec); err != nil {
		t.Fatal(err)
	}
	sources, err := LoginSources(b, Issuer{})
	if err != nil {
		t.Fatal(err)
	}
	if c, err := Config(b, sources...); err != nil || c.Auth.PageLogin.ClientID != "page" || !c.Audit.Stdout || c.Auth.Flapping.MaxDisconnects != 9 {
		t.Errorf("got %+v and %+v: %v", c.Auth, c.Audit, err)
	}
}

// Equal configurations mean that moving keys from additional to their fields restarts no pod.
func TestLoginFieldsEqualTheirKeys(t *testing.T) {
	const (
		audit = "audit: {stdout: true, categories: [refusals], unknownNames: true}"
		auth  = "flapping: {maxDisconnects: 9, windowSeconds: 30, banSeconds: 1d}, pageLogin: {source: company, clientID: a, scopes: [openid], audience: b, idToken: true"
	)
	fields, keys := broker(), broker()
	if err := errors.Join(
		yaml.Unmarshal([]byte("{"+audit+", "+auth+", clientSecretRef: {name: page, key: secret}}}"), &fields.Spec.Configuration),
		yaml.Unmarshal([]byte("additional: {"+audit+", auth: {"+auth+", clientSecretFile: "+loginDir+"/page_secret}}}"), &keys.Spec.Configuration),
	); err != nil {
		t.Fatal(err)
	}
	source := config.LoginSource{Name: "company", Token: &config.TokenSource{Issuer: "https://login.example", Audiences: []string{"a"}}}
	want, err := Config(keys, source)
	if err != nil {
		t.Fatal(err)
	}
	if got, err := Config(fields, source); err != nil || !reflect.DeepEqual(got, want) {
		t.Errorf("got %+v, want %+v: %v", got, want, err)
	}
	if files := LoginFiles(fields); len(files) != 1 || files[0].Secret != "page" || len(LoginFiles(keys)) > 0 {
		t.Errorf("the fields need the files %v, and the keys %v", files, LoginFiles(keys))
	}
	fields.Spec.Configuration.PageLogin.ClientSecretRef.Key = "../password"
	if _, err := Config(fields, source); err == nil || !strings.Contains(err.Error(), "pageLogin.clientSecretRef") {
		t.Errorf("a key with a path: %v", err)
	}
}

func TestErrorsOfPageLoginNameItsFields(t *testing.T) {
	b := broker()
	b.Spec.Configuration = &v1.Configuration{PageLogin: &v1.PageLogin{Source: "compny", ClientID: "page"}}
	const want = `configuration.pageLogin.source: "compny" is no entry of loginSources with the key token`
	if _, err := Config(b); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestAMisspeltKeyShowsTheKeysOfTheSecret(t *testing.T) {
	f := LoginFile{Secret: "s", keys: []string{"pasword"}}
	const want = `key "pasword" is not in Secret "s", which has ["ca.crt" "password"]: add the key, or correct its name`
	if err := f.Copy(LoginSecret(broker()), &corev1.Secret{Data: map[string][]byte{"password": {'a'}, "ca.crt": {'b'}}}); err == nil || err.Error() != want {
		t.Errorf("got %v, want %s", err, want)
	}
}

func TestLoginFilesAreChecked(t *testing.T) {
	pair, err := certificate.NewAuthority("test", time.Now())
	if err != nil {
		t.Fatal(err)
	}
	public, private := string(pair.Certificate), string(pair.Key)
	webKey := func(digits int) string { return fmt.Sprintf(`{"kty": "RSA", "n": %q}`, strings.Repeat("x", digits)) }
	for name, c := range map[string]struct {
		check     func([]byte) error
		good, bad []string
	}{
		"authorities": {checkAuthorities, []string{public, "\ufeff" + public}, []string{private, ""}},
		"pair":        {checkPair, []string{public + private, public + "\ufeff" + private}, []string{public}},
		"line":        {checkLine, []string{"a b\r\n"}, []string{"a\nb", "\n"}},
		"shared":      {checkSharedSecret, []string{strings.Repeat("\xff", 32)}, []string{strings.Repeat("a", 31) + "\n", public}},
		"public":      {checkPublicKeys, []string{public, webKey(342), `{"keys": [{}, ` + webKey(342) + "]}"}, []string{public + "\ufeff" + private, public + private, webKey(171), "{}", "text"}},
	} {
		f := LoginFile{Secret: "s", keys: []string{"k"}, check: c.check}
		for n, content := range append(c.good, c.bad...) {
			to := LoginSecret(broker())
			err := f.Copy(to, &corev1.Secret{Data: map[string][]byte{"k": []byte(content)}})
			if good := n < len(c.good); (err == nil) != good || (len(to.Data) == 1) != good {
				t.Errorf("%s, content %d: %d files were copied; error %v", name, n, len(to.Data), err)
			}
		}
	}
}
