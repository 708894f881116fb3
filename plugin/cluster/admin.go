package cluster

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"

	corev1 "k8s.io/api/core/v1"
	apierrors "k8s.io/apimachinery/pkg/api/errors"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/controllers/connection"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// Admin is a client of a broker's admin API, as its administrator, until Close.
type Admin struct {
	*admin.Client
	Pod string // of the connection; empty with an address

	tunnel *Tunnel
}

// Close closes the client, and the tunnel that it uses.
func (a *Admin) Close() {
	a.Client.Close()
	if a.tunnel != nil {
		a.tunnel.Close()
	}
}

// Admin connects to the admin API of a broker: at an address if there is one, otherwise at its ServingPod.
func (c *Cluster) Admin(ctx context.Context, b *v1.MessageBroker, address string) (*Admin, error) {
	if address != "" {
		return c.adminAt(ctx, b, address)
	}
	pod, err := c.ServingPod(ctx, b)
	if err != nil {
		return nil, err
	}
	return c.AdminOf(ctx, b, pod)
}

// AdminOf connects to the admin API of one pod.
func (c *Cluster) AdminOf(ctx context.Context, b *v1.MessageBroker, pod corev1.Pod) (*Admin, error) {
	t, err := c.Forward(ctx, pod, resource.PortAdmin)
	if err != nil {
		return nil, err
	}
	a, err := c.adminAt(ctx, b, "https://"+t.Address)
	if err != nil {
		t.Close()
		return nil, err
	}
	a.Pod, a.tunnel = pod.Name, t
	return a, nil
}

func (c *Cluster) adminAt(ctx context.Context, b *v1.MessageBroker, address string) (*Admin, error) {
	pool := &connection.Pool{Reader: c.Client, Address: func(*v1.MessageBroker) string { return address }}
	a, err := pool.To(ctx, b)
	switch {
	case apierrors.IsNotFound(err):
		return nil, fmt.Errorf("%w: the operator creates it for each MessageBroker; is it running?", err)
	case apierrors.IsForbidden(err):
		return nil, fmt.Errorf("%w: the plugin talks to the broker as its administrator, whose password is there", err)
	case err != nil:
		return nil, Explain(err)
	}
	return &Admin{Client: a}, nil
}

// ExplainAdmin adds the remedy to an error of the admin API.
func ExplainAdmin(err error) error {
	switch {
	case admin.HasStatus(err, http.StatusUnauthorized):
		return fmt.Errorf("%w: the broker's password differs from the one in the administrator's Secret", err)
	case admin.HasStatus(err, http.StatusNotFound):
		return fmt.Errorf("%w: the broker is older than this plugin", err)
	case errors.As(err, new(x509.UnknownAuthorityError)), errors.As(err, new(x509.HostnameError)):
		return fmt.Errorf("%w: the server at this address does not have this broker's certificate", err)
	}
	return err
}

// Credentials are those of a client.
type Credentials struct {
	Username, Password string
	TLS                *tls.Config // trusts the broker, by the name in its certificate
}

// Credentials returns the credentials in the Secret of a user; with an empty name, those of the broker's default user.
func (c *Cluster) Credentials(ctx context.Context, b *v1.MessageBroker, secret string) (Credentials, error) {
	secret = cmp.Or(secret, resource.DefaultUserSecret(b.Name))
	s := &corev1.Secret{}
	if err := c.Client.Get(ctx, client.ObjectKey{Namespace: b.Namespace, Name: secret}, s); err != nil {
		return Credentials{}, fmt.Errorf("secret %s: %w", secret, Explain(err))
	}
	user, password := string(s.Data[resource.KeyUsername]), string(s.Data[resource.KeyPassword])
	if user == "" || password == "" {
		return Credentials{}, fmt.Errorf("secret %s has no keys %s and %s: name another one with --secret", secret, resource.KeyUsername, resource.KeyPassword)
	}
	t, err := c.trust(ctx, b)
	return Credentials{Username: user, Password: password, TLS: t}, err
}

// trust returns a configuration that verifies the broker's certificate, as the client of the admin API does.
func (c *Cluster) trust(ctx context.Context, b *v1.MessageBroker) (*tls.Config, error) {
	t, err := (&connection.Pool{Reader: c.Client}).TLS(ctx, b)
	if err != nil {
		return nil, Explain(err)
	}
	t.MinVersion = tls.VersionTLS12 // a proxy that ends TLS at an --address may not support more
	return t, nil
}
