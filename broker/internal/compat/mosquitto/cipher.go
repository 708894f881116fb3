package mosquitto

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/compat/foreign"
)

// cipherOptions are the options with the cipher suites of TLS 1.2 and of TLS 1.3.
var cipherOptions = [...]string{"ciphers", "ciphers_tls1.3"}

// useCiphers applies the cipherOptions of the listeners with TLS.
func (i *importer) useCiphers() error {
	var given [][]string
	var places []string
	for _, l := range i.listeners {
		for _, d := range l.ciphers {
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
		for n, option := range cipherOptions {
			isGiven := func(o *listener) bool { return o.certificate != "" && o.ciphers[n].name != "" }
			if l.certificate != "" && !isGiven(l) && slices.ContainsFunc(i.listeners, isGiven) {
				i.out.Translate(cmp.Or(l.at, i.name()), "another listener has %s, so this listener allows only those suites too", option)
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
