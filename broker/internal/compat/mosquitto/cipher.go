package mosquitto

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/compat/foreign"
)

// useCiphers applies the options ciphers and ciphers_tls1.3 of the listeners with TLS.
func (i *importer) useCiphers() error {
	var given [][]string
	var places []string
	for _, l := range i.listeners {
		for _, d := range []directive{l.ciphers, l.ciphersTLS13} {
			if d.name == "" || l.certificate == "" {
				continue
			}
			suites, lacking, err := readCiphers(d)
			if err == nil {
				err = foreign.Restrict(&i.out.Config.TLS, suites)
			}
			if err != nil {
				return fmt.Errorf("%s: %w", d, err)
			}
			if len(lacking) > 0 {
				i.out.Translate(d.String(), "the broker lacks these cipher suites: %s", strings.Join(lacking, ", "))
			}
			given, places = append(given, suites), append(places, d.String())
		}
	}
	for _, l := range i.listeners {
		for _, version := range []struct {
			option string
			own    directive
		}{{"ciphers", l.ciphers}, {"ciphers_tls1.3", l.ciphersTLS13}} {
			isGiven := func(o *listener) bool {
				return o.certificate != "" && (o.ciphers.name == version.option || o.ciphersTLS13.name == version.option)
			}
			if l.certificate != "" && version.own.name == "" && slices.ContainsFunc(i.listeners, isGiven) {
				i.out.Translate(cmp.Or(l.at, i.name()), "another listener has %s, so this listener allows only those suites too", version.option)
			}
		}
	}
	isLost := func(name string) bool { return !slices.Contains(i.out.Config.TLS.CipherSuites, name) }
	for n, suites := range given {
		if slices.ContainsFunc(suites, isLost) {
			i.out.Translate(places[n], "all listeners have the same cipher suites: the suites that each of them allows")
		}
	}
	return nil
}

func readCiphers(d directive) (suites, lacking []string, _ error) {
	if d.name == "ciphers" {
		return foreign.CipherString(d.value)
	}
	return foreign.CipherSuites(strings.FieldsFunc(d.value, func(r rune) bool { return r == ':' || r == ' ' }))
}
