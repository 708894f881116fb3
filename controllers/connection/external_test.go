package connection

import (
	"context"
	"errors"
	"net/netip"
	"net/url"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// oneSecret is a reader that returns the same Secret for every name.
type oneSecret struct {
	client.Reader
	data map[string][]byte
}

func (o oneSecret) Get(_ context.Context, _ client.ObjectKey, into client.Object, _ ...client.GetOption) error {
	into.(*corev1.Secret).Data = o.data
	return nil
}

// Pool.To only makes a client: nothing connects to these addresses.
func TestNetworksApplyBehindAProxy(t *testing.T) {
	some, all := []netip.Prefix{netip.MustParsePrefix("192.0.2.0/24")}, []netip.Prefix{netip.MustParsePrefix("0.0.0.0/0")}
	for _, c := range []struct {
		networks []netip.Prefix
		host     string
		allowed  bool
	}{
		{some, "192.0.2.1", true},
		{some, "198.51.100.1", false},
		{some, "[::ffff:198.51.100.1]", false},
		{some, "broker.example", false},
		{nil, "192.0.2.1", false},
		{nil, "broker.example", false},
		{all, "192.0.2.1", true},
		{all, "broker.example", true},
		{all, "127.0.0.1", false},
	} {
		p := &Pool{
			Live:  oneSecret{data: map[string][]byte{KeyURL: []byte("https://" + c.host + ":15671"), KeyToken: []byte("t")}},
			Proxy: &url.URL{Scheme: "http", Host: "proxy.example"}, Networks: c.networks,
		}
		_, err := p.To(t.Context(), &v1.MessageBroker{ObjectMeta: metav1.ObjectMeta{Name: External("there")}})
		if _, refused := errors.AsType[*SecretError](err); refused == c.allowed || c.allowed && err != nil {
			t.Errorf("%s in %v: %v", c.host, c.networks, err)
		}
	}
}
