package quota

import (
	"errors"
	"net/netip"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/rate"
)

// A report is one message between two nodes. Numbers are LEB128, durations zigzag-encoded nanoseconds, and texts have their length
// in front. Bytes behind the last field are for later versions.
//
//	number | needs all | version | secret's time | secret, 32 bytes
//	n | n × (kind | name | value)
//	n | n × (account | 3 × (cost | debt))         messages, bytes, connects
//	n | n × (address | user's hash | failures)
//	n | n × (user | proof, 32 bytes)
//	last drop of the login cache                  absent if there was none
type report struct {
	number    uint64
	needsAll  bool // the sender has missed a report of the receiver
	version   string
	secret    auth.Secret
	counts    []count
	rates     []accountUse
	failures  []failures
	proofs    []userProof
	cacheDrop uint64 // see auth.Authority.LastCacheDrop
}

type userProof struct {
	user string
	auth.Proof
}

type count struct {
	Key
	value uint64
}

type accountUse struct {
	account string
	rate.Use
}

type failures struct {
	auth.Source
	count uint64
}

// Bounds of a report.
const (
	maxEntries  = 4096 // of each list
	maxFailures = 1 << 20
)

var errMalformed = errors.New("a report is malformed")

func (r *report) code(c *codec.Codec) {
	codec.Number(c, &r.number)
	c.Bool(&r.needsAll)
	c.Text(&r.version)
	codec.Number(c, &r.secret.Made)
	c.Array(r.secret.Key[:])
	codec.List(c, &r.counts, maxEntries, func(n *count) {
		codec.Number(c, &n.Kind)
		c.Text(&n.Name)
		codec.Number(c, &n.value)
	})
	codec.List(c, &r.rates, maxEntries, func(u *accountUse) {
		c.Text(&u.account)
		for i := range u.Use {
			codec.Signed(c, &u.Use[i].Cost)
			codec.Signed(c, &u.Use[i].Debt)
		}
	})
	codec.List(c, &r.failures, maxEntries, func(f *failures) {
		address := f.Address.AsSlice()
		if c.Bytes(&address); c.Reads() {
			f.Address, _ = netip.AddrFromSlice(address) // clients of a Unix socket have none
		}
		codec.Numbers(c, &f.User, &f.count)
		c.Require(f.count <= maxFailures)
	})
	codec.List(c, &r.proofs, maxEntries, func(p *userProof) {
		c.Text(&p.user)
		c.Array(p.Proof[:])
	})
	if r.cacheDrop != 0 || c.Reads() && c.In.More() {
		codec.Number(c, &r.cacheDrop)
	}
}

func (r *report) append(dst []byte) []byte {
	c := codec.Codec{Out: dst}
	r.code(&c)
	return c.Out
}

// decode is the reverse of append. The result does not alias src.
func decode(src []byte) (r report, ok bool) {
	c := codec.Reading(src, errMalformed)
	r.code(&c)
	return r, c.Err() == nil
}
