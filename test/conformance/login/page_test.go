package login_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"strings"
	"testing"
	"time"

	"github.com/oauth2-proxy/mockoidc"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

func TestLoginByAuthorisationCode(t *testing.T) {
	p := startProvider(t)
	secret := writeFile(t, "secret", p.ClientSecret+"\n")
	b := start(t, p.source("idp")+fmt.Sprintf("\n  pageLogin: {source: idp, clientID: broker, clientSecretFile: %q, scopes: [openid, groups], idToken: true}", secret))
	post := func(path string, body any) (int, string) {
		return b.request(http.MethodPost, path, func(*http.Request) {}, string(process.Must(json.Marshal(body))))
	}
	signIn := func(group string) client.LoginCode {
		p.QueueUser(&mockoidc.MockUser{Subject: "ann", Groups: []string{group}})
		page := "http://" + b.Address("http") + "/"
		var redirect client.LoginRedirect
		_, body := post("/v1/login-provider", client.LoginStart{RedirectURI: page})
		check(t, json.Unmarshal([]byte(body), &redirect))
		browser := &http.Transport{TLSClientConfig: p.authority.trust(), DisableKeepAlives: true}
		back := process.Must(browser.RoundTrip(process.Must(http.NewRequestWithContext(b.Soon(), http.MethodGet, redirect.URL, nil))))
		check(t, back.Body.Close())
		return client.LoginCode{Code: process.Must(back.Location()).Query().Get("code"), Verifier: redirect.Verifier, RedirectURI: page}
	}
	expect := func(code client.LoginCode, want int, text string) {
		t.Helper()
		if status, body := post("/v1/login-code", code); status != want || !strings.Contains(body, text) {
			t.Errorf("got %d %s, want %d with %s", status, body, want, text)
		}
	}
	own, stolen := signIn("engineering"), signIn("engineering")
	expect(own, http.StatusOK, `"user":"ann"`)
	expect(own, http.StatusUnauthorized, "invalid_grant")
	expect(client.LoginCode{Code: stolen.Code}, http.StatusBadRequest, "verifier")
	stolen.Verifier = own.Verifier
	expect(stolen, http.StatusUnauthorized, "invalid_grant")
	expect(signIn("design"), http.StatusForbidden, "needs the tag")
	replaceFile(t, secret, "outdated")
	expect(signIn("engineering"), http.StatusUnauthorized, "invalid_client")

	b.OnOneNode("a node lists its own connections and counts")
	b.expectLogin("", p.token("ann", time.Hour, "read:*/*"), success)
	root := b.adminAs("root", "secret")
	if all := process.Must(root.ListConnections(b.Soon(), client.Query{})).Items; len(all) != 1 || all[0].LoginSource != "idp" {
		t.Errorf("the connections are %+v", all)
	}
	if all := process.Must(root.LoginSources(b.Soon())); len(all) != 1 || all[0].Kind != "token" || all[0].Admitted == 0 {
		t.Errorf("the sources are %+v", all)
	}
	check(t, p.Server.Close())
	expect(own, http.StatusServiceUnavailable, "identity provider")
}
