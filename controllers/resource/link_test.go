package resource

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

func TestLinksPolicy(t *testing.T) {
	b := &v1.MessageBroker{}
	b.Namespace, b.Name = "own", "broker"
	for _, c := range []struct{ networks, urls, want string }{
		{"", "", ""},
		{"", "amqp://localhost mqtt://[::1]", ""},
		{"", "https://a.example/${topic} amqps://b.example mqtt://[2001:db8::1]:1884 https://c.example", "443 1884 5671;"},
		{"192.0.2.7 10.1.2.3/8", "amqp://a.example", "5672 192.0.2.7/32 10.0.0.0/8;"},
		{"", "http://hook amqp://rabbit.old.svc.cluster.local", "80 5672; all old own;"},
	} {
		var got []string
		for i, rule := range LinksPolicy(b, strings.Fields(c.networks), LinkURLs{Administrators: strings.Fields(c.urls)}).Spec.Egress {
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

func TestLinksPolicyOpensNoPrivateNetworkForTenants(t *testing.T) {
	b := &v1.MessageBroker{}
	b.Namespace, b.Name = "own", "broker"
	private := LinkURLs{Tenants: []string{"http://hook", "amqp://rabbit.old.svc", "http://10.20.30.40", "http://[fd00::1]", "http://[::ffff:10.0.0.1]"}}
	for _, allowed := range [][]string{nil, {"0.0.0.0/0", "::/0"}} {
		if rules := LinksPolicy(b, allowed, private).Spec.Egress; len(rules) > 0 {
			t.Errorf("with %v, private addresses have the rules %v", allowed, rules)
		}
		rules := LinksPolicy(b, allowed, LinkURLs{Tenants: []string{"https://a.example"}}).Spec.Egress
		if to := rules[1].To; len(rules) != 2 || !slices.Contains(to[0].IPBlock.Except, "10.0.0.0/8") || !slices.Contains(to[1].IPBlock.Except, "fc00::/7") {
			t.Errorf("with %v, a public name has the rules %v", allowed, rules)
		}
	}
	rules := LinksPolicy(b, []string{"10.20.0.0/16"}, private).Spec.Egress
	if len(rules) != 3 || len(rules[1].To[0].IPBlock.Except) > 0 || len(rules[2].To) != 2 {
		t.Errorf("an allowed private network has the rules %v", rules)
	}
}
