package resource

import (
	"fmt"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/api/v1alpha1"
)

func TestLinksPolicy(t *testing.T) {
	b := &v1alpha1.MessageBroker{}
	b.Namespace, b.Name = "own", "broker"
	for _, c := range []struct{ networks, urls, want string }{
		{"", "", ""},
		{"", "amqp://localhost mqtt://[::1]", ""},
		{"", "https://a.example/${topic} amqps://b.example mqtt://[2001:db8::1]:1884 https://c.example", "443 1884 5671;"},
		{"192.0.2.7 10.1.2.3/8", "amqp://a.example", "5672 192.0.2.7/32 10.0.0.0/8;"},
		{"", "http://hook amqp://rabbit.old.svc.cluster.local", "80 5672; all old own;"},
	} {
		var got []string
		for i, rule := range LinksPolicy(b, strings.Fields(c.networks), strings.Fields(c.urls)).Spec.Egress {
			if i == 0 {
				continue // DNS
			}
			for _, p := range rule.Ports {
				got = append(got, strings.ReplaceAll(fmt.Sprint(p.Port), "<nil>", "all"))
			}
			for _, to := range rule.To {
				if to.IPBlock != nil {
					got = append(got, to.IPBlock.CIDR)
				} else {
					got = append(got, to.NamespaceSelector.MatchLabels["kubernetes.io/metadata.name"])
				}
			}
			got[len(got)-1] += ";"
		}
		if got := strings.Join(got, " "); got != c.want {
			t.Errorf("%s in %q: %q, wanted %q", c.urls, c.networks, got, c.want)
		}
	}
}
