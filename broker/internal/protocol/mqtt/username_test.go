package mqtt

import "testing"

func TestUserNameFromAURL(t *testing.T) {
	for name, want := range map[string][2]string{
		"shop:orders":      {"shop", "orders"},
		"shop%3Aorders":    {"shop", "orders"},
		"eu%2Fwest%3Ashop": {"eu/west", "shop"},
		"v:a%3Ab":          {"v", "a%3Ab"},
		"100%":             {"/", "100%"},
		"a%3A%":            {"/", "a%3A%"},
	} {
		if vhost, user, _ := splitUser(name); [2]string{vhost, user} != want {
			t.Errorf("%q is user %q in vhost %q", name, user, vhost)
		}
	}
}
