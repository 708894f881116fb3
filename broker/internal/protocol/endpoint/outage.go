package endpoint

import (
	"errors"
	"time"
)

// How long an outage of a member of a cluster lasts before clients notice it. An election ends before clients are refused.
const (
	blockAfter      = time.Second      // publishers are told that they are blocked
	refuseAfter     = 5 * time.Second  // new clients, which have waited until then, are refused
	disconnectAfter = 10 * time.Second // connected ones are sent to another node
)

// ErrUnavailable is the cause for which a node in an outage ends or refuses connections.
var ErrUnavailable = errors.New("node is unavailable")

// unavailable is ErrUnavailable with its reason. It is ErrShutdown as well: as at a stop, neither the client nor its messages are at fault.
type unavailable struct{ why error }

func (u unavailable) Error() string        { return ErrUnavailable.Error() + ": " + u.why.Error() }
func (u unavailable) Is(target error) bool { return target == ErrUnavailable || target == ErrShutdown }

// An outage is a time in which the node cannot serve. It is never changed: each report replaces it.
type outage struct {
	unavailable
	lasted   time.Duration
	replaced chan struct{} // closed by the next report
}

// SetOutage reports for how long the node has been unable to serve, and why; nil ends the outage. The caller repeats it while the outage lasts.
func (e *Endpoint) SetOutage(lasted time.Duration, why error) {
	var now *outage
	if why != nil {
		now = &outage{unavailable{why}, lasted, make(chan struct{})}
	}
	before := e.outage.Swap(now)
	if before != nil {
		close(before.replaced)
	}
	if now.reached(disconnectAfter) && !before.reached(disconnectAfter) {
		e.eachLive(func(c *Conn) { c.Stop(now.unavailable) }) // Admit refuses the others, in words that they understand
	}
}

func (o *outage) reached(d time.Duration) bool { return o != nil && o.lasted >= d }

// Admit returns nil when the node can serve a new client. It waits during a short outage, or until the connection must end.
func (c *Conn) Admit() error {
	for {
		o := c.endpoint.outage.Load()
		switch {
		case o == nil:
			return nil
		case o.reached(refuseAfter):
			return o.unavailable
		}
		select {
		case <-o.replaced:
		case <-c.End.Done():
			return o.unavailable
		}
	}
}

// Blocked returns why publishers wait for the end of an outage; it is empty if they do not, or not for long.
func (e *Endpoint) Blocked() string {
	if o := e.outage.Load(); o.reached(blockAfter) {
		return o.Error()
	}
	return ""
}
