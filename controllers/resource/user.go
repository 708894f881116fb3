package resource

import (
	"cmp"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Keys of a user's Secret.
const (
	KeyHost        = "host"
	KeyVirtualHost = "vhost"
	keyPort        = "port"
	keyPorts       = "ports"
)

// AddressVirtualHost has a user's Secret lead to a virtual host. It writes the URLs for the Secret's host and ports.
func AddressVirtualHost(s *corev1.Secret, vhost string) {
	s.Data[KeyVirtualHost] = []byte(vhost)
	host := string(s.Data[KeyHost])
	for listener := range strings.SplitSeq(string(s.Data[keyPorts]), ",") {
		name, number, _ := strings.Cut(strings.TrimSpace(listener), "=")
		i := slices.IndexFunc(ports, func(p port) bool { return p.name == name && !p.is(overHTTP) })
		if i < 0 || host == "" {
			continue
		}
		p := ports[i]
		u := url.URL{Scheme: cmp.Or(p.scheme, p.name), Host: net.JoinHostPort(host, number)}
		user, path := string(s.Data[KeyUsername]), ""
		if p.number == PortAMQP || p.number == PortAMQPS {
			path = "/" + url.PathEscape(vhost)
		} else if vhost != object.DefaultVirtualHost {
			user = vhost + ":" + user
		}
		if password := s.Data[KeyPassword]; p.is(loginInURL) && len(password) > 0 {
			u.User = url.UserPassword(user, string(password))
		} else if p.is(loginInURL) {
			u.User = url.User(user)
		}
		s.Data[p.urlKey()] = []byte(u.String() + path)
	}
}

// AddressBalancer has a user's Secret name the broker's load balancer and its ports, and removes the URLs. It reports whether the
// balancer has an address; if not, the Secret has none.
func AddressBalancer(s *corev1.Secret, b *v1.MessageBroker) bool {
	for _, key := range []string{KeyHost, keyHosts, keyPort, keyPorts} {
		delete(s.Data, key)
	}
	for _, p := range ports {
		delete(s.Data, p.urlKey())
	}
	host, exposed := balancerOf(b)
	if host == "" {
		return false
	}
	var listeners []string
	for _, p := range exposed {
		listeners = append(listeners, fmt.Sprintf("%s=%d", p.name, p.number))
	}
	first := max(0, slices.IndexFunc(exposed, func(p port) bool { return p.number == PortAMQP || p.number == PortAMQPS }))
	s.Data[KeyHost], s.Data[keyPorts] = []byte(host), []byte(strings.Join(listeners, ","))
	s.Data[keyPort] = []byte(strconv.Itoa(int(exposed[first].number)))
	return true
}

// balancerOf returns the first address of a broker's load balancer, and the ports for clients there.
func balancerOf(b *v1.MessageBroker) (host string, exposed []port) {
	if b.Status.Endpoints == nil {
		return "", nil
	}
	urls := b.Status.Endpoints.External
	for _, text := range urls {
		u, err := url.Parse(text)
		if err != nil {
			continue
		}
		exposed = slices.DeleteFunc(portsOf(b), func(p port) bool { return p.is(overHTTP) || !slices.Contains(urls, p.url(b, u.Hostname())) })
		if len(exposed) > 0 {
			return u.Hostname(), exposed
		}
	}
	return "", nil
}
