package rabbitmq

import (
	"encoding/base64"
	"fmt"
	"strings"
	"testing"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/plugin/manifest"
)

func TestCredentialsOfASecret(t *testing.T) {
	encode := base64.StdEncoding.EncodeToString
	hash := encode([]byte(strings.Repeat("h", 4+64)))
	const user = `apiVersion: rabbitmq.com/v1beta1
kind: User
metadata: {name: pump, namespace: plant}
spec: {rabbitmqClusterReference: {name: broker}, importCredentialsSecret: {name: login}}
---
apiVersion: v1
kind: Secret
`
	const here = "metadata: {name: login, namespace: plant}\n"
	for _, c := range []struct{ secret, name, key, report string }{
		{here + "stringData: {username: pump-7, password: hidden}", "pump-7", "password", ""},
		{here + "stringData: {username: pump, password: hidden, passwordHash: " + hash + "}", "", "passwordHash", ""},
		{"metadata: {name: login}\ndata: {passwordHash: " + encode([]byte(hash)) + "}", "", "passwordHash", ""},
		{here + `stringData: {password: hidden, passwordHash: ""}`, "", "", "had no password"},
		{here + "stringData: {password: hidden, passwordHash: hidden}", "", "passwordHash", "not Ready until"},
		{here + "stringData: {username: pump-7}", "pump-7", "", "neither password nor passwordHash"},
		{"metadata: {name: login, namespace: other}\nstringData: {passwordHash: " + hash + "}", "", "password", "or a passwordHash"},
	} {
		docs, err := manifest.ReadStream("input", []byte(user+c.secret))
		if err != nil {
			t.Fatal(err)
		}
		r := Resources(docs, manifest.Target{})
		spec, key := r.Objects[0].(*v1.User).Spec, ""
		if spec.PasswordSecretRef != nil {
			key += spec.PasswordSecretRef.Key
		}
		if spec.PasswordHashSecretRef != nil {
			key += spec.PasswordHashSecretRef.Key
		}
		var report string
		for _, s := range r.Skipped {
			if strings.Contains(s.What, " User ") {
				report += s.Why
			}
		}
		if spec.Name != c.name || key != c.key || !strings.Contains(report, c.report) || (report == "") != (c.report == "") {
			t.Errorf("%s: user %q with the key %q; report %q", c.secret, spec.Name, key, report)
		}
		text, err := written(r.Objects)
		if all := fmt.Sprint(string(text), r.Skipped); err != nil || strings.Contains(all, "hidden") || strings.Contains(all, hash) {
			t.Errorf("%s: a secret is in the output (%v): %s", c.secret, err, all)
		}
	}
}
