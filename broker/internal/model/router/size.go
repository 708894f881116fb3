package router

import (
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/model/rule"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// The memory of the parts of a table, in bytes.
const (
	exchangeBytes = 384
	bindingBytes  = 216
	specialBytes  = 192  // of a binding with arguments
	termBytes     = 256  // of each of its arguments, which a headers exchange may file
	levelBytes    = 128  // of each word of a key in a topic exchange
	sieveBytes    = 1024 // of a binding with equalities, which may have a sieve of its own
)

// CountIn makes the table count its exchanges and bindings in an account. Subscriptions belong to their sessions, and are not
// counted. It is called before the table is used.
func (t *Table[T]) CountIn(a *budget.Account) { t.account = a }

// ExchangeSize returns an estimate of the memory of an exchange, in bytes.
func ExchangeSize(name string, args object.Arguments) int64 {
	return exchangeBytes + int64(len(name)) + args.Size()
}

// BindingSize returns an estimate of the memory of a binding, in bytes. It counts every key as a topic exchange's key.
func BindingSize(key string, args object.Arguments) int64 {
	r, _ := rule.Compile(args)
	return bindingSize(key, args, r)
}

func bindingSize(key string, args object.Arguments, r *rule.Rule) int64 {
	size := bindingBytes + int64(len(key)+(1+strings.Count(key, "."))*levelBytes)
	if len(args) > 0 {
		size += specialBytes + int64(len(args))*termBytes + args.Size() + r.Size()
	}
	if r != nil && len(r.Equalities()) > 0 {
		size += sieveBytes
	}
	return size
}

func (b *binding[T]) size() int64 {
	switch sp := b.special(); {
	case b.bound == nil:
		return 0
	case b.source.name == "":
		return bindingBytes
	case sp == nil:
		return bindingSize(b.key, nil, nil)
	default:
		return bindingSize(b.key, sp.args, sp.rule) + int64(len(sp.arguments))
	}
}
