package audit

import (
	"net/netip"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
)

// The refusals that are recorded in a second. One address must not hide the refusals of the others.
const (
	maxRefusals           = 1000
	maxRefusalsPerAddress = 100
	// refusalBytes is the size of a usual record. A longer one counts as several.
	refusalBytes = 512
)

// A quota counts the refusals of the current second.
type quota struct {
	mu        sync.Mutex // guards all fields
	second    int64
	all       int
	byAddress map[netip.Addr]int // by auth.HostOf
}

func (q *quota) take(peer netip.Addr) bool {
	q.mu.Lock()
	defer q.mu.Unlock()
	if now := time.Now().Unix(); now != q.second {
		q.second, q.all, q.byAddress = now, 0, make(map[netip.Addr]int)
	}
	if q.all >= maxRefusals || q.byAddress[auth.HostOf(peer)] >= maxRefusalsPerAddress {
		return false
	}
	q.addLocked(peer, 1)
	return true
}

// charge counts the size of a record that take has counted as one.
func (q *quota) charge(peer netip.Addr, bytes int) {
	q.mu.Lock()
	defer q.mu.Unlock()
	if q.byAddress != nil {
		q.addLocked(peer, (bytes-1)/refusalBytes)
	}
}

func (q *quota) addLocked(peer netip.Addr, n int) {
	q.all += n
	q.byAddress[auth.HostOf(peer)] += n
}

// TakesRefusal reports whether a refusal of a peer is to be recorded, and counts it as lost if there are too many. Callers ask before they
// describe a refusal, so that a flood costs little.
func (l *Log) TakesRefusal(peer netip.Addr) bool {
	s := l.stream(config.AuditRefusals)
	if s == nil {
		return false
	}
	taken := l.refusals.take(peer)
	if !taken {
		s.lose()
	}
	return taken
}

const (
	// visitInterval is how often the login of a client is recorded that sends its credentials with each request.
	visitInterval = 10 * time.Minute
	maxVisits     = 4096
)

// visits has the clients whose login was recorded in the current interval. An interval also ends at maxVisits.
type visits struct {
	mu    sync.Mutex // guards all fields
	began time.Time
	seen  map[Actor]bool
}

func (v *visits) isFirst(a Actor) bool {
	if address, err := netip.ParseAddrPort(a.Address); err == nil {
		a.Address = address.Addr().String()
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	if time.Since(v.began) >= visitInterval || len(v.seen) >= maxVisits {
		v.began, v.seen = time.Now(), make(map[Actor]bool)
	}
	first := !v.seen[a]
	v.seen[a] = true
	return first
}
