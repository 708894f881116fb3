package rabbitmq

import (
	"cmp"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// The files advanced.config and rabbitmq.config, and the arguments of the Erlang machine, have the settings of applications as
// terms. They are converted to the keys of rabbitmq.conf, so that one set of rules decides about both.

// unreadable is the error of terms that cannot be read.
func unreadable(place string, err error) error {
	return fmt.Errorf("%s cannot be read, and may restrict access: %w; correct it, or write its settings into rabbitmq.conf", place, err)
}

// readTerms reads [{APPLICATION, [{KEY, VALUE}, …]}, …].
func (i *importer) readTerms(path, text string) error {
	if (&scanner{rest: text}).ended() {
		return nil
	}
	all, err := parseTerm(text)
	if err == nil && all.kind != list {
		err = errors.New("want a list of applications")
	}
	if err != nil {
		return unreadable(path, err)
	}
	place := func(t term) string { return fmt.Sprintf("%s:%d", path, t.line) }
	for _, a := range all.items {
		application, entries, ok := a.pair()
		if !ok || entries.kind != list {
			return unreadable(path, fmt.Errorf("line %d: want {APPLICATION, [SETTINGS]}", a.line))
		}
		for _, e := range entries.items {
			key, value, ok := e.pair()
			if !ok {
				return unreadable(path, fmt.Errorf("line %d: want {KEY, VALUE}", e.line))
			}
			i.putTerm(place, application, key, value)
		}
	}
	return nil
}

var erlangFlag = regexp.MustCompile(`(^|\s)[-+][A-Za-z]\w*`)

// readArguments reads a variable with arguments such as -rabbit KEY VALUE.
func (i *importer) readArguments(variable string) error {
	text := i.variable(variable)
	flags := erlangFlag.FindAllStringIndex(text, -1)
	for n, f := range flags {
		flag, end := strings.TrimSpace(text[f[0]:f[1]]), len(text)
		if n+1 < len(flags) {
			end = flags[n+1][0]
		}
		if strings.HasPrefix(flag, "-conf") {
			return unreadable(variable, fmt.Errorf("%s names a file: use %s for that", flag, variableFile))
		}
		if !strings.HasPrefix(flag, "-rabbit") && flag != "-ssl" {
			i.out.Skip(variable+" "+flag, "there is no Erlang machine")
			continue
		}
		s := scanner{rest: text[f[1]:end], line: 1}
		for !s.ended() {
			if key, value := s.term(0), s.term(0); s.err == nil {
				i.putTerm(func(term) string { return variable }, flag[1:], key.text, value)
			}
		}
		if s.err != nil {
			return unreadable(variable, s.err)
		}
	}
	return nil
}

// confKeys are the keys of applications that rabbitmq.conf calls differently.
var confKeys = map[string]string{
	"tcp_listeners": "listeners.tcp", "ssl_listeners": "listeners.ssl", "tcp_config": "tcp", "ssl_config": "ssl",
	"num_tcp_acceptors": "num_acceptors.tcp", "num_ssl_acceptors": "num_acceptors.ssl", "local_path": "local.path",
	"extra_scopes_source": "additional_scopes_key",
}

// confSections are the applications that rabbitmq.conf does not call by the rest of their names.
var confSections = map[string]string{
	"rabbitmq_auth_backend_oauth2": oauthRoot, "rabbitmq_auth_backend_http": "auth_http", "rabbitmq_auth_backend_ldap": "auth_ldap",
	"rabbitmq_auth_backend_cache": "auth_cache", "rabbitmq_web_dispatch": "http_dispatch",
}

// putTerm adds a setting of an application. It replaces the whole earlier value, also a list.
func (i *importer) putTerm(place func(term) string, application, key string, value term) {
	key = cmp.Or(confKeys[key], queryKeys[key], key)
	if application != "rabbit" {
		key = cmp.Or(confSections[application], strings.TrimPrefix(application, "rabbitmq_")) + "." + key
	}
	i.settings.clear(key)
	switch {
	case (key == "loopback_users" || key == "default_user_tags") && value.kind == list:
		i.settings.put(place(value), key, none)
		for _, name := range value.items {
			i.settings.put(place(name), key+"."+name.text, "true")
		}
	case strings.HasPrefix(key, "auth_ldap.queries."):
		i.settings = append(i.settings, &setting{key: key, at: place(value), term: &value})
	case strings.HasSuffix(key, "_bind") && value.kind == tuple && len(value.items) == 2:
		i.settings.put(place(value), key+".user_dn", value.items[0].plain())
		i.settings.put(place(value), key+".password", value.items[1].plain())
	case key == "auth_cache.cached_backend":
		i.settings.put(place(value), key, value.plain())
	case key == oauthRoot+".key_config":
		for _, name := range []string{"signing_keys", "algorithms", "jwks_url", "https"} {
			i.settings.clear(oauthRoot + "." + name)
		}
		i.flatten(place, oauthRoot, value)
	default:
		i.flatten(place, key, value)
	}
}

// flatten adds a value as settings: KEY.NAME for the pairs of a list, and KEY.NUMBER for other items.
func (i *importer) flatten(place func(term) string, key string, value term) {
	if strings.Contains(key, ".scope_aliases.") && value.kind == list {
		var scopes []string
		for _, item := range value.items {
			scopes = append(scopes, item.text)
		}
		value = term{text: strings.Join(scopes, " "), line: value.line}
	}
	positional := strings.Contains(key, "listeners.") || strings.HasSuffix(key, "auth_backends") // their tuples are no pairs
	if name, inner, ok := value.pair(); ok && !positional {
		i.flatten(place, key+"."+cmp.Or(confKeys[name], name), inner)
		return
	}
	if value.kind != list || len(value.items) == 0 {
		i.settings.put(place(value), key, value.plain())
		return
	}
	for n, item := range value.items {
		if _, _, ok := item.pair(); ok && !positional {
			i.flatten(place, key, item)
		} else {
			i.settings.put(place(item), key+"."+strconv.Itoa(n+1), item.plain())
		}
	}
}

// plain returns a term as a value of rabbitmq.conf, such as 127.0.0.1:5672 for {{127,0,0,1}, 5672}.
func (t term) plain() string {
	const bytesOfIPv4, groupsOfIPv6 = 4, 8
	var parts []string
	for _, item := range t.items {
		parts = append(parts, item.plain())
	}
	switch {
	case t.kind == scalar:
		return t.text
	case len(parts) == 0:
		return none
	case t.kind == tuple && len(parts) == bytesOfIPv4:
		return strings.Join(parts, ".")
	case t.kind == tuple && len(parts) == groupsOfIPv6 && !slices.ContainsFunc(t.items, func(t term) bool { return t.kind != scalar }):
		for n, p := range parts {
			if group, err := strconv.ParseUint(p, 10, 16); err == nil {
				parts[n] = strconv.FormatUint(group, 16)
			}
		}
	}
	return strings.Join(parts, ":")
}
