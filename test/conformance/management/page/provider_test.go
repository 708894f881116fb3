package page_test

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/oauth2-proxy/mockoidc"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// startProvider runs a provider of OpenID Connect on loopback, and returns a configuration file with which the page logs in there.
func startProvider(t *testing.T) (issuer, config string) {
	p, dir := process.Must(mockoidc.Run()), t.TempDir()
	t.Cleanup(func() { process.Check(t, p.Server.Close()) })
	secret, config := filepath.Join(dir, "secret"), filepath.Join(dir, "turnstone.yaml")
	process.Check(t, os.WriteFile(secret, []byte(p.ClientSecret), 0o600))
	process.Check(t, os.WriteFile(config, fmt.Appendf(nil, `auth:
  sources: [{name: company, token: {issuer: %q, audiences: [%q], allowHTTP: true}, grants: [{tags: [monitoring]}]}]
  pageLogin: {source: company, clientID: %[2]q, clientSecretFile: %q}
`, p.Issuer(), p.ClientID, secret), 0o600))
	return p.Issuer(), config
}
