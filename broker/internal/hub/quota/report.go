package quota

import (
	"encoding/binary"
	"net/netip"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/rate"
)

// A report is one message between two nodes. Numbers are LEB128, durations zigzag-encoded nanoseconds, and texts have their length
// in front. Bytes behind the last list are for later versions.
//
//	number | needs all | version | secret's time | secret, 32 bytes
//	n | n × (kind | name | value)
//	n | n × (account | 3 × (cost | debt))         messages, bytes, connects
//	n | n × (address | user's hash | failures)
//	n | n × (user | proof, 32 bytes)
type report struct {
	number   uint64
	needsAll bool // the sender has missed a report of the receiver
	version  string
	secret   auth.Secret
	counts   []count
	rates    []accountUse
	failures []failures
	proofs   []userProof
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

func (r *report) append(dst []byte) []byte {
	needsAll := uint64(0)
	if r.needsAll {
		needsAll = 1
	}
	dst = appendText(appendNumbers(dst, r.number, needsAll), r.version)
	dst = append(appendNumbers(dst, r.secret.Made), r.secret.Key[:]...)
	dst = appendList(dst, r.counts, func(dst []byte, c count) []byte {
		return appendNumbers(appendText(appendNumbers(dst, uint64(c.Kind)), c.Name), c.value)
	})
	dst = appendList(dst, r.rates, func(dst []byte, u accountUse) []byte {
		dst = appendText(dst, u.account)
		for _, s := range u.Use {
			dst = binary.AppendVarint(binary.AppendVarint(dst, int64(s.Cost)), int64(s.Debt))
		}
		return dst
	})
	dst = appendList(dst, r.failures, func(dst []byte, f failures) []byte {
		return appendNumbers(appendText(dst, string(f.Address.AsSlice())), f.User, f.count)
	})
	return appendList(dst, r.proofs, func(dst []byte, p userProof) []byte { return append(appendText(dst, p.user), p.Proof[:]...) })
}

// decode is the reverse of append. The result does not alias src.
func decode(src []byte) (r report, ok bool) {
	c := &cursor{rest: src}
	r.number, r.needsAll, r.version = c.number(), c.atMost(1) == 1, c.text()
	r.secret.Made = c.number()
	copy(r.secret.Key[:], c.bytes(uint64(len(r.secret.Key))))
	r.counts = readList(c, func() count { return count{Key{Kind(c.atMost(255)), c.text()}, c.number()} })
	r.rates = readList(c, func() accountUse {
		u := accountUse{account: c.text()}
		for i := range u.Use {
			u.Use[i] = rate.Spending{Cost: c.duration(), Debt: c.duration()}
		}
		return u
	})
	r.failures = readList(c, func() failures {
		address, _ := netip.AddrFromSlice(c.bytes(c.number())) // clients of a Unix socket have none
		return failures{auth.Source{Address: address, User: c.number()}, c.atMost(maxFailures)}
	})
	r.proofs = readList(c, func() userProof {
		p := userProof{user: c.text()}
		copy(p.Proof[:], c.bytes(uint64(len(p.Proof))))
		return p
	})
	return r, !c.failed
}

func appendNumbers(dst []byte, numbers ...uint64) []byte {
	for _, n := range numbers {
		dst = binary.AppendUvarint(dst, n)
	}
	return dst
}

func appendText(dst []byte, s string) []byte { return append(appendNumbers(dst, uint64(len(s))), s...) }

func appendList[T any](dst []byte, list []T, appendOne func([]byte, T) []byte) []byte {
	dst = appendNumbers(dst, uint64(len(list)))
	for _, v := range list {
		dst = appendOne(dst, v)
	}
	return dst
}

func readList[T any](c *cursor, readOne func() T) (list []T) {
	for n := c.atMost(maxEntries); n > 0 && !c.failed; n-- {
		list = append(list, readOne())
	}
	return list
}

// A cursor reads the fields of a report. After a malformed one it returns zero values.
type cursor struct {
	rest   []byte
	failed bool
}

func (c *cursor) fail() { c.rest, c.failed = nil, true }

func (c *cursor) number() uint64 {
	n, size := binary.Uvarint(c.rest)
	if size <= 0 {
		c.fail()
		return 0
	}
	c.rest = c.rest[size:]
	return n
}

func (c *cursor) atMost(limit uint64) uint64 {
	n := c.number()
	if n > limit {
		c.fail()
		return 0
	}
	return n
}

func (c *cursor) duration() time.Duration {
	n := c.number()
	return time.Duration(n>>1 ^ -(n & 1))
}

func (c *cursor) bytes(n uint64) (b []byte) {
	if n > uint64(len(c.rest)) {
		c.fail()
		return nil
	}
	b, c.rest = c.rest[:n], c.rest[n:]
	return b
}

func (c *cursor) text() string { return string(c.bytes(c.number())) }
