package broker

import (
	"context"
	"encoding/json"
	"fmt"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/client-go/discovery"
	"k8s.io/client-go/rest"

	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// IssuerOf returns how to read the issuer of service accounts from an API server. Kubernetes allows that to every service account, by
// the ClusterRole system:service-account-issuer-discovery, so the operator's own role needs no rule.
func IssuerOf(config *rest.Config) (func(context.Context) (resource.Issuer, error), error) {
	c, err := discovery.NewDiscoveryClientForConfig(config)
	if err != nil {
		return nil, fmt.Errorf("client for the issuer of service accounts: %w", err)
	}
	return func(ctx context.Context) (resource.Issuer, error) { return fetchIssuer(ctx, c.RESTClient()) }, nil
}

func fetchIssuer(ctx context.Context, c rest.Interface) (resource.Issuer, error) {
	const metadataPath, keysPath = "/.well-known/openid-configuration", "/openid/v1/jwks"
	var found struct {
		Issuer string
		Keys   []json.RawMessage
	}
	get := func(path string) ([]byte, error) {
		result := c.Get().AbsPath(path).Do(ctx)
		body, err := result.Raw()
		if err != nil {
			err = result.Error() // with the API server's message in place of "unknown"
		} else {
			err = json.Unmarshal(body, &found)
		}
		if err != nil {
			return nil, fmt.Errorf("get %s: %w", path, err)
		}
		return body, nil
	}
	if _, err := get(metadataPath); err != nil {
		return resource.Issuer{}, err
	}
	keys, err := get(keysPath)
	if err == nil && (found.Issuer == "" || len(found.Keys) == 0) {
		err = fmt.Errorf("%s has no issuer, or %s no keys", metadataPath, keysPath)
	}
	return resource.Issuer{Name: found.Issuer, Keys: string(keys)}, err
}

// readIssuer reads the issuer of service accounts if the broker admits them. While that fails, the issuer in the ConfigMap stays.
func (s *scope) readIssuer(ctx context.Context, before *corev1.ConfigMap) {
	if !s.broker.AdmitsServiceAccounts() || s.issuer != (resource.Issuer{}) {
		return
	}
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	var err error
	if s.issuer, err = s.Issuer(ctx); err == nil {
		return
	}
	s.issuer = resource.IssuerIn(before)
	s.noteLogin(&trouble{condition.IssuerUnavailable, fmt.Sprintf("cannot read the issuer and the keys of service accounts from the API server: %v; "+
		"the operator needs the ClusterRole system:service-account-issuer-discovery", err), false, pollInterval}, s.issuer.Keys != "", admitsNoClient)
}
