// Package connection has the operator's admin clients of brokers: one per broker, made anew when its credentials or
// its authority change.
package connection

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strconv"
	"sync"

	corev1 "k8s.io/api/core/v1"
	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/controllers/metrics"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// Pool has the clients. Its methods are safe for concurrent use.
type Pool struct {
	// Reader reads the Secrets of MessageBrokers; Live reads connection Secrets, which are not the operator's and in no cache.
	Reader, Live client.Reader
	// Address returns the URL of a broker's admin API; nil for the broker's Service.
	Address func(*v1.MessageBroker) string
	// Proxy is the HTTP proxy of an operator outside of the brokers' network; nil is none.
	Proxy *url.URL
	// Networks are the networks that connection Secrets may name; empty for none.
	Networks []netip.Prefix
	// Wrap wraps the HTTP transport of every client, inside of the one that counts calls; nil is none.
	Wrap func(http.RoundTripper) http.RoundTripper

	mu      sync.Mutex
	clients map[types.NamespacedName]entry
}

type entry struct {
	client  *admin.Client
	version string // of the Secrets and the address
}

// ErrHibernated is the error for a broker without a pod, because its spec says so.
var ErrHibernated = errors.New("it is Hibernated: spec.replicas is 0")

// To returns the client of a broker, which is a MessageBroker or has a name that External made. It does not connect.
func (p *Pool) To(ctx context.Context, b *v1.MessageBroker) (*admin.Client, error) {
	name := client.ObjectKeyFromObject(b)
	if secret, ok := SecretOf(b.Name); ok {
		return p.toExternal(ctx, name, secret)
	}
	if b.Hibernates() {
		p.Drop(name)
		return nil, ErrHibernated
	}
	return p.administrator(ctx, b, name, p.address(b))
}

// ToPod returns the client of one pod of a MessageBroker. It uses the pod's IP address: the DNS may still have its predecessor's.
func (p *Pool) ToPod(ctx context.Context, b *v1.MessageBroker, pod *corev1.Pod) (*admin.Client, error) {
	if pod.Status.PodIP == "" {
		return nil, fmt.Errorf("pod %s has no address yet", pod.Name)
	}
	name := types.NamespacedName{Namespace: b.Namespace, Name: b.Name + podSeparator + pod.Name}
	return p.administrator(ctx, b, name, "https://"+net.JoinHostPort(pod.Status.PodIP, strconv.Itoa(resource.PortAdmin)))
}

// podSeparator joins the names of a broker and its pod in a key of the clients. No name of an object has it.
const podSeparator = "|"

func (p *Pool) administrator(ctx context.Context, b *v1.MessageBroker, name types.NamespacedName, address string) (*admin.Client, error) {
	credentials, err := p.secret(ctx, b.Namespace, resource.AdminSecret(b.Name))
	if err != nil {
		return nil, err
	}
	trusted, err := p.trust(ctx, b)
	if err != nil {
		return nil, err
	}
	version := fmt.Sprint(address, trusted.version(), credentials.UID, credentials.ResourceVersion)
	return p.known(name, version, func() (admin.Options, error) {
		t, err := trusted.tls(resource.Host(client.ObjectKeyFromObject(b)))
		return admin.Options{URL: address, User: string(credentials.Data["username"]), Password: string(credentials.Data["password"]), TLS: t}, err
	})
}

// As returns a client of a MessageBroker's admin API for any of its users. The caller closes it.
func (p *Pool) As(ctx context.Context, b *v1.MessageBroker, user, password string) (*admin.Client, error) {
	trusted, err := p.trust(ctx, b)
	if err != nil {
		return nil, err
	}
	t, err := trusted.tls(resource.Host(client.ObjectKeyFromObject(b)))
	if err != nil {
		return nil, err
	}
	return admin.New(admin.Options{URL: p.address(b), User: user, Password: password, TLS: t, Wrap: p.counted, Proxy: p.Proxy})
}

// known returns the existing client of a broker, and makes another one when the version of its options has changed.
func (p *Pool) known(name types.NamespacedName, version string, options func() (admin.Options, error)) (*admin.Client, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if e, ok := p.clients[name]; ok && e.version == version {
		return e.client, nil
	}
	o, err := options()
	if err != nil {
		return nil, err
	}
	o.Wrap, o.Proxy = p.counted, p.Proxy
	c, err := admin.New(o)
	if err != nil {
		return nil, err
	}
	p.dropLocked(name)
	if p.clients == nil {
		p.clients = make(map[types.NamespacedName]entry)
	}
	p.clients[name] = entry{client: c, version: version}
	return c, nil
}

func (p *Pool) counted(next http.RoundTripper) http.RoundTripper {
	if p.Wrap != nil {
		next = p.Wrap(next)
	}
	return metrics.Admin(next)
}

func (p *Pool) secret(ctx context.Context, namespace, name string) (*corev1.Secret, error) {
	s := &corev1.Secret{}
	if err := p.Reader.Get(ctx, types.NamespacedName{Namespace: namespace, Name: name}, s); err != nil {
		return nil, fmt.Errorf("secret %s: %w", name, err)
	}
	return s, nil
}

func (p *Pool) address(b *v1.MessageBroker) string {
	if p.Address != nil {
		return p.Address(b)
	}
	return fmt.Sprintf("https://%s:%d", resource.Host(client.ObjectKeyFromObject(b)), resource.PortAdmin)
}

// Drop removes the clients of a deleted broker.
func (p *Pool) Drop(name types.NamespacedName) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.dropLocked(name)
	for i := range v1.MaxReplicas {
		p.dropLocked(types.NamespacedName{Namespace: name.Namespace, Name: name.Name + podSeparator + resource.Pod(name.Name, i)})
	}
}

func (p *Pool) dropLocked(name types.NamespacedName) {
	if e, ok := p.clients[name]; ok {
		e.client.Close()
		delete(p.clients, name)
	}
}
