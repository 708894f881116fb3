package auth

import (
	"cmp"
	"regexp"
	"slices"
	"strings"
	"sync"
	"sync/atomic"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/pattern"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// keyRule is an object.TopicPermission ready to be asked. An anonymous client is asked for as the user of that name.
type keyRule struct {
	exchange    string
	write, read *keyExpression
}

// keyExpression is a regular expression over routing keys. It is safe for concurrent use.
type keyExpression struct {
	text    string     // with the names of the user and the virtual host
	matches expression // nil when the client id is a part of the text

	keepsDots atomic.Bool // see followMapping

	mu       sync.Mutex
	byClient map[string]expression // guarded by mu
	size     int64                 // guarded by mu; of byClient, in bytes
}

// The placeholders of RabbitMQ.
const (
	userPlaceholder   = "{username}"
	hostPlaceholder   = "{vhost}"
	clientPlaceholder = "{client_id}"
)

// Bounds of expressions with a client id, which clients choose: how many are kept for those that ask again, their memory, and how
// long an id may be; a longer one matches nothing.
const (
	maxClientExpressions = 1024
	maxClientBytes       = 8 << 20
	maxPlacedClientID    = 1024 // bytes
)

func newKeyExpression(text, user, host string) *keyExpression {
	names := strings.NewReplacer(userPlaceholder, regexp.QuoteMeta(user), hostPlaceholder, regexp.QuoteMeta(host))
	e := &keyExpression{text: names.Replace(cmp.Or(text, "^$"))}
	if !strings.Contains(e.text, clientPlaceholder) {
		e.matches, _ = compileNamed(e.text)
	}
	return e
}

// compileNamed is compile for an expression with names in it, which can make it invalid or too large: then it matches nothing.
func compileNamed(text string) (_ expression, size int64) {
	p, err := pattern.CompileExpanded(text)
	switch {
	case err != nil:
		return compile(""), 0
	case matchesAll(text):
		return compile(text), 0
	}
	return p.Match, p.Size()
}

// allows reports whether the expression matches a routing key. For a client without an id, one with the client id matches nothing.
func (e *keyExpression) allows(key, clientID string) bool {
	key = e.mapped(key)
	switch {
	case e.matches != nil:
		return e.matches(key)
	case clientID == "" || len(clientID) > maxPlacedClientID:
		return false
	}
	e.mu.Lock()
	defer e.mu.Unlock()
	matches := e.byClient[clientID]
	if matches == nil {
		var size int64
		matches, size = compileNamed(strings.ReplaceAll(e.text, clientPlaceholder, regexp.QuoteMeta(clientID)))
		if e.byClient == nil || len(e.byClient) >= maxClientExpressions || e.size+size > maxClientBytes {
			e.byClient, e.size = make(map[string]expression), 0
		}
		e.byClient[clientID] = matches
		e.size += size
	}
	return matches(key)
}

// keyRuleOf returns the rule for a topic exchange; nil when there is none.
func (p *permission) keyRuleOf(exchange string) *keyRule {
	for i := range p.keys {
		if p.keys[i].exchange == exchange {
			return &p.keys[i]
		}
	}
	return nil
}

// allowsAll reports whether the expression certainly matches every topic that a filter in MQTT form matches: it matches
// the levels before the first wildcard, and does not depend on the rest. Examples would prove nothing, since an
// expression may allow all keys but a few.
func (e *keyExpression) allowsAll(filter, clientID string) bool {
	beginning, hasWildcard := literalBeginning(filter)
	return (!hasWildcard || isOpenEnded(e.text)) && e.allows(keyOf(beginning), clientID)
}

// literalBeginning returns the part of a filter before its first wildcard, and whether it has one.
func literalBeginning(filter string) (_ string, hasWildcard bool) {
	levels := strings.Split(filter, "/")
	first := slices.IndexFunc(levels, func(l string) bool { return wild(l) || l == "#" })
	if first < 0 {
		return filter, false
	}
	return strings.Join(append(levels[:first], ""), "/"), true
}

// isOpenEnded reports whether an expression that matches a key also matches every key that begins with it.
func isOpenEnded(text string) bool {
	if rest, ok := strings.CutSuffix(text, ".*$"); ok && !strings.HasSuffix(rest, `\`) {
		text = rest
	}
	return !slices.ContainsFunc([]string{`$`, `\z`, `\b`, `\B`}, func(assertion string) bool { return strings.Contains(text, assertion) })
}

// followMapping lets topic permissions see the routing keys that their virtual host gives topics; mu is held.
func (a *Authority) followMapping(o *object.Object) {
	switch o.Kind {
	case object.KindPermission:
		if p := a.permissions[permissionKey{o.VirtualHost, o.Name}]; p != nil {
			p.keepDots(a.keepsDots[o.VirtualHost])
		}
	case object.KindVirtualHost:
		keeps := catalog.Stored[object.VirtualHostSpec](o).TopicMapping == object.MappingRabbitMQ
		if keeps == a.keepsDots[o.Name] {
			return
		}
		set(a.keepsDots, o.Name, true, keeps)
		for k, p := range a.permissions {
			if k.host == o.Name {
				p.keepDots(keeps)
			}
		}
	}
}

func (p *permission) keepDots(keeps bool) {
	for _, k := range p.keys {
		k.write.keepsDots.Store(keeps)
		k.read.keepsDots.Store(keeps)
	}
}

// mapped returns a key that topic.SwapDots made of a topic as the virtual host has it.
func (e *keyExpression) mapped(key string) string {
	if e.keepsDots.Load() {
		return topic.KeepDots.Key(topic.SwapDots.Topic(key))
	}
	return key
}
