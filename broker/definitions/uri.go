package definitions

import (
	"cmp"
	"maps"
	"math"
	"net/url"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// A URI of RabbitMQ has a login and settings, which are fields of a link's end. A URI without a host means the broker itself, and one
// without a path means the default virtual host, wherever the parameter is. No message repeats a URI, since it may have a password.

// uris takes a key with one URI or a list of them, and gives an end its addresses, its login and its settings.
func (t *translation) uris(key string, protocol object.LinkProtocol, e *object.LinkEnd) {
	_, value := t.take(key)
	list, isList := value.([]any)
	if !isList && value != nil {
		list = []any{value}
	}
	if len(list) == 0 {
		t.fail("%s is required", key)
	}
	var urls []string
	for n, item := range list {
		text, _ := item.(string)
		next := t.uri(key, text, protocol)
		urls, next.URLs = append(urls, next.URLs...), nil
		if n > 0 && !reflect.DeepEqual(next, *e) || len(urls) != 0 && len(urls) != n+1 {
			t.fail("%s: the URIs may differ only in host, port and path: an end of a link has one login and one set of settings", key)
		}
		*e = next
	}
	e.URLs = urls
}

func (t *translation) uri(key, text string, protocol object.LinkProtocol) (e object.LinkEnd) {
	u, err := url.Parse(text)
	// An @ behind the host shows that a part of the password was read as a path or a query.
	if err != nil || u.Scheme != "amqp" && u.Scheme != "amqps" || !strings.Contains(text, "://") || u.Opaque != "" ||
		strings.Contains(text, "#") || strings.Contains(u.EscapedPath()+u.RawQuery, "@") {
		t.fail("%s must have the form amqp[s]://[USER:PASSWORD@][HOST[:PORT]][/VHOST][?SETTINGS], with special characters escaped", key)
		return e
	}
	if u.Host == "" && protocol == object.LinkAMQP10 {
		t.fail("%s: AMQP 1.0 needs a host: for this broker, write the protocol local with a queue or an exchange", key)
	}
	if u.Host == "" || protocol == object.LinkLocal {
		return t.local(key, u)
	}
	e.Username = u.User.Username()
	e.Password, _ = u.User.Password()
	host, path := u.Host, u.EscapedPath()
	if u.Hostname() == "" {
		host = "localhost" + host
	}
	if protocol == object.LinkAMQP10 {
		if len(path) > 1 {
			t.warn("%s: the path has no effect with AMQP 1.0, as in RabbitMQ: name a virtual host by ?hostname=vhost:NAME", key)
		}
		e.Protocol, path = protocol, ""
	}
	e.URLs = []string{u.Scheme + "://" + host + path}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		t.fail("%s: the query must have the form NAME=VALUE&NAME=VALUE, with special characters escaped", key)
	}
	for _, name := range slices.Sorted(maps.Keys(query)) {
		t.setting(key, name, query.Get(name), &e)
	}
	if u.Scheme == "amqp" && e.TLS != (object.LinkTLS{}) {
		t.warn("%s: the settings of TLS have no effect without the scheme amqps", key)
		e.TLS = object.LinkTLS{}
	}
	return e
}

// local returns the end for a URI of this broker.
func (t *translation) local(key string, u *url.URL) (e object.LinkEnd) {
	if user := u.User.Username(); user != "" {
		if t.spec.User != "" && t.spec.User != user {
			t.fail("%s: the URIs of this broker name different users, and a link acts as one", key)
		}
		t.spec.User = user
	}
	if _, has := u.User.Password(); has || u.RawQuery != "" || u.Host != "" {
		t.warn("%s: a password, a host and settings have no effect in a URI of this broker", key)
	}
	if vhost := cmp.Or(strings.TrimPrefix(u.Path, "/"), object.DefaultVirtualHost); vhost != t.vhost {
		e.VirtualHost = vhost
	}
	return e
}

// vhostPrefix is how the host name in the open frame of AMQP 1.0 names a virtual host.
const vhostPrefix = "vhost:"

const millisPerSecond = 1000

// setting applies a setting in the query of a URI.
func (t *translation) setting(key, name, value string, e *object.LinkEnd) {
	n, isNumber := wholeNumber(value)
	n = min(n, math.MaxInt32-millisPerSecond)
	switch {
	case slices.Contains([]string{"cacertfile", "certfile", "keyfile", "password"}, name):
		t.fail("%s: a link reads no files, so it cannot have %s: make it with \"turnstone links put\", with the certificates as text in tls.ca, tls.certificate and tls.key", key, name)
	case (name == "auth_mechanism" || name == "sasl") && strings.EqualFold(value, "external"):
		t.fail("%s: %s=external needs a client certificate: make the link with \"turnstone links put\", with tls.certificate and tls.key", key, name)
	case name == "sasl" && (value == "anon" || value == "none"):
		e.Username, e.Password = "", ""
	case (name == "auth_mechanism" || name == "sasl") && strings.EqualFold(value, "plain"): // the mechanism of an end with a user
	case name == "heartbeat" && isNumber && n > 0:
		e.HeartbeatSeconds = int(n)
	case name == "idle_time_out" && isNumber && n > 0:
		e.HeartbeatSeconds = int((n + millisPerSecond - 1) / millisPerSecond)
	case name == "verify" && (value == "verify_peer" || value == "verify_none"):
		e.TLS.Insecure = value == "verify_none"
	case name == "server_name_indication" && value != "disable":
		e.TLS.ServerName = value
	case name == "hostname" && e.Protocol == object.LinkAMQP10 && strings.HasPrefix(value, vhostPrefix):
		e.VirtualHost = strings.TrimPrefix(value, vhostPrefix)
	default:
		t.warn("%s: the setting %.40q has no effect: a link has no such setting, or none with that value", key, name)
	}
}

// urisOf returns the URI of an end in another broker, or a list of several.
func urisOf(e *object.LinkEnd) any {
	var uris []any
	for _, text := range e.URLs {
		scheme, rest, _ := strings.Cut(text, "://")
		uris = append(uris, scheme+"://"+loginOf(e.Username, e.Password)+rest+settingsOf(e))
	}
	if len(uris) == 1 {
		return uris[0]
	}
	return uris
}

// settingsOf returns the query of an end's URIs.
func settingsOf(e *object.LinkEnd) string {
	var settings []string
	add := func(applies bool, setting string) {
		if applies {
			settings = append(settings, setting)
		}
	}
	amqp10 := e.Speaks() == object.LinkAMQP10
	add(e.HeartbeatSeconds > 0 && !amqp10, "heartbeat="+strconv.Itoa(e.HeartbeatSeconds))
	add(e.HeartbeatSeconds > 0 && amqp10, "idle_time_out="+strconv.Itoa(e.HeartbeatSeconds*millisPerSecond))
	add(e.VirtualHost != "" && amqp10, "hostname="+vhostPrefix+url.QueryEscape(e.VirtualHost))
	add(e.TLS.Insecure, "verify=verify_none")
	add(e.TLS.ServerName != "", "server_name_indication="+url.QueryEscape(e.TLS.ServerName))
	if len(settings) == 0 {
		return ""
	}
	return "?" + strings.Join(settings, "&")
}

// unescaper restores the characters that package url escapes in a login, although RFC 3986 §3.2.1 allows them there.
var unescaper = strings.NewReplacer("%21", "!", "%27", "'", "%28", "(", "%29", ")", "%2A", "*")

// loginOf returns the part of a URI before its host.
func loginOf(user, password string) string {
	switch {
	case password != "":
		return unescaper.Replace(url.UserPassword(user, password).String()) + "@"
	case user != "":
		return unescaper.Replace(url.User(user).String()) + "@"
	}
	return ""
}

// localURI returns the URI of an end in this broker, for a link in a virtual host. The user may be empty.
func localURI(vhost, user string, e *object.LinkEnd) string {
	uri := "amqp://" + loginOf(user, "")
	if vhost = cmp.Or(e.VirtualHost, vhost); vhost != object.DefaultVirtualHost {
		uri += "/" + strings.ReplaceAll(url.PathEscape(vhost), "@", "%40")
	}
	return uri
}

// LocationOf returns the URI by which RabbitMQ's status names an end of a link in a virtual host. It has no login.
func LocationOf(vhost string, e *object.LinkEnd) string {
	return cmp.Or(e.Location(), localURI(vhost, "", e))
}
