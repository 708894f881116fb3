package manifest

import (
	"cmp"
	"crypto/sha256"
	"encoding/hex"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// longestName leaves room for suffixes of a name, such as -user-credentials.
const longestName = 200

// subject is an object that needs a name in Kubernetes: its key, its previous name, if any, and otherwise the text
// from which its name is made.
type subject struct {
	key  object.Key
	had  string
	base string
}

// nameAll returns names for objects in one namespace: valid, unique within a kind, and always the same for the same subjects.
//
// A valid name stays as it is, so that additional objects never rename it. Of the others, those that would be equal
// get the virtual host as a prefix, and if that is not enough a hash of their key as a suffix.
func nameAll(subjects []subject) []string {
	out := make([]string, len(subjects))
	taken := make(map[[2]string]bool)
	give := func(i int, name string) {
		out[i] = name
		taken[[2]string{string(subjects[i].key.Kind), name}] = true
	}
	exact := func(s subject) bool {
		return s.base == clean(s.base) && (s.key.VirtualHost == "" || s.key.VirtualHost == "/") && s.key.Kind != object.KindBinding
	}
	for i, s := range subjects {
		if s.had != "" && s.had == clean(s.had) && !taken[[2]string{string(s.key.Kind), s.had}] {
			give(i, s.had)
		}
	}
	for _, round := range []func(subject) (string, bool){
		func(s subject) (string, bool) { return s.base, exact(s) },
		func(s subject) (string, bool) { return clean(s.base), true },
		func(s subject) (string, bool) {
			return clean(s.key.VirtualHost + "-" + s.base), s.key.VirtualHost != ""
		},
	} {
		wanted := make(map[[2]string][]int)
		for i, s := range subjects {
			if name, ok := round(s); ok && out[i] == "" && name != "" {
				k := [2]string{string(s.key.Kind), name}
				wanted[k] = append(wanted[k], i)
			}
		}
		for k, claimants := range wanted {
			if len(claimants) == 1 && !taken[k] {
				give(claimants[0], k[1])
			}
		}
	}
	for i, s := range subjects {
		if out[i] == "" {
			out[i] = hashed(s)
		}
	}
	return out
}

func hashed(s subject) string {
	sum := sha256.Sum256([]byte(string(s.key.Kind) + "\x00" + s.key.VirtualHost + "\x00" + s.key.Name))
	const digits = 10
	name := cmp.Or(shorten(clean(s.base), longestName-digits-1), strings.ToLower(string(s.key.Kind)))
	return name + "-" + hex.EncodeToString(sum[:])[:digits]
}

// clean makes a DNS-1123 subdomain of a text: lower-case letters and digits, with - and . between them. It may be empty.
func clean(text string) string {
	allowed := strings.Map(func(r rune) rune {
		if r >= 'a' && r <= 'z' || r >= '0' && r <= '9' || r == '.' {
			return r
		}
		return '-'
	}, strings.ToLower(text))
	var labels []string
	for l := range strings.SplitSeq(allowed, ".") {
		for strings.Contains(l, "--") && !strings.Contains(text, "--") {
			l = strings.ReplaceAll(l, "--", "-")
		}
		if l = strings.Trim(l, "-"); l != "" {
			labels = append(labels, l)
		}
	}
	return shorten(strings.Join(labels, "."), longestName)
}

// shorten cuts a clean name to a length.
func shorten(name string, length int) string {
	return strings.TrimRight(name[:min(len(name), length)], "-.")
}

// baseOf returns the text from which the name of an object is made.
func baseOf(o object.Object) string {
	switch {
	case o.Kind == object.KindVirtualHost && o.Name == "/":
		return "default"
	case o.Kind != object.KindBinding:
		return o.Name
	}
	s, err := object.Decode[object.BindingSpec](o)
	if err != nil {
		return o.Name
	}
	base := s.Source + "-" + s.Destination
	if key := strings.NewReplacer("*", "any", "#", "all").Replace(s.RoutingKey); key != "" && s.RoutingKey != s.Destination {
		base += "-" + key
	}
	return base
}
