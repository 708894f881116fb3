package plugin

import "testing"

func TestStatusPrefersEndpointsWithTLS(t *testing.T) {
	for _, c := range []struct {
		wide          bool
		secure, plain []string
		want          string
	}{
		{false, []string{"", ""}, []string{"", ""}, ""},
		{false, []string{"stomps://a", ""}, []string{"stomp://a", ""}, "stomps://a"},
		{true, []string{"stomps://a", ""}, []string{"stomp://a", ""}, "stomps://a  stomp://a"},
		{false, []string{""}, []string{"tcp://a"}, "tcp://a"},
	} {
		if got := listed(c.wide, c.secure, c.plain); got != c.want {
			t.Errorf("%+v: %q", c, got)
		}
	}
}
