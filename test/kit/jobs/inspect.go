package jobs

import (
	"context"
	"fmt"
	"slices"
	"time"

	sb "github.com/Azure/azure-sdk-for-go/sdk/messaging/azservicebus"
)

const (
	// listings is how often a difference must be seen. A message that becomes due or a dead letter during a listing shows twice.
	listings = 3
	// sessionTimeout is how long the sessions of clients that have ended may stay locked.
	sessionTimeout = 15 * time.Second
	pollInterval   = 50 * time.Millisecond
)

// contents are what the queues have.
type contents struct {
	places   map[string][]string // of each ID
	counters map[string]int      // of each session
}

// A difference is a fault with its evidence.
type difference struct {
	text     string
	evidence []string
}

// Inspect compares the queues with the ledger, and reports differences as faults. It consumes nothing. No client may run meanwhile.
func (l *Ledger) Inspect(ctx context.Context, b Broker) (err error) {
	c, err := connect(ctx, b)
	if err != nil {
		return err
	}
	defer func() { c.close(err) }()
	var differences []difference
	for range listings {
		found, err := c.list()
		if err != nil {
			return err
		}
		if differences = l.compare(found); len(differences) == 0 {
			break
		}
	}
	for _, d := range differences {
		l.options.OnFault(d.text, d.evidence...)
	}
	l.count("inspections")
	return nil
}

// list reads the queues before their sub-queues, so that it misses no message that moves.
func (c *connection) list() (*contents, error) {
	found := &contents{map[string][]string{}, map[string]int{}}
	for _, name := range sessions {
		if err := c.listSession(found, name); err != nil {
			return nil, err
		}
	}
	locks, err := c.NewReceiverForQueue(lockQueue, nil)
	if err != nil {
		return nil, err
	}
	dead, err := c.subQueues()
	if err != nil {
		return nil, err
	}
	for _, s := range append([]source{{locks, lockQueue}}, dead...) {
		if err := c.listSource(found, s, ""); err != nil {
			return nil, err
		}
	}
	return found, nil
}

func (c *connection) listSession(found *contents, name string) error {
	for deadline := time.Now().Add(sessionTimeout); ; time.Sleep(pollInterval) {
		var session *sb.SessionReceiver
		err := c.inSession(name, func(r *sb.SessionReceiver) (err error) {
			if found.counters[name], err = c.counter(r); err != nil {
				return err
			}
			session = r
			return c.listSource(found, source{r, sessionQueue}, name)
		})
		if session != nil || refusal(err) == "" || time.Now().After(deadline) {
			return err
		}
	}
}

// listSource adds the messages of a source, or only one session's messages if a session is named.
func (c *connection) listSource(found *contents, s source, session string) error {
	const pageSize = 250
	for from := int64(0); ; {
		page, err := c.peek(s, from, pageSize)
		if len(page) == 0 {
			return err
		}
		for _, m := range page {
			if from = *m.SequenceNumber + 1; session == "" || *m.SessionID == session {
				found.places[m.MessageID] = append(found.places[m.MessageID], fmt.Sprintf("%s at %d", s.name, *m.SequenceNumber))
			}
		}
	}
}

func (l *Ledger) compare(found *contents) (all []difference) {
	l.mu.Lock()
	defer l.mu.Unlock()
	differ := func(events []string, format string, args ...any) {
		all = append(all, difference{fmt.Sprintf(format, args...), slices.Clone(events)})
	}
	for id, r := range l.messages {
		switch places := found.places[id]; {
		case len(places) > 1:
			differ(r.events, "%s exists twice: in %q", id, places)
		case len(places) == 1 && !r.removed.IsZero():
			differ(r.events, "%s was completed or cancelled, and is in %s", id, places[0])
		case len(places) == 0 && r.confirmed && r.removed.IsZero() && !r.doubtful:
			differ(r.events, "%s was confirmed, and is lost", id)
		}
	}
	for id, places := range found.places {
		if l.messages[id] == nil {
			differ(nil, "%s is in %q, and nobody has sent it", id, places)
		}
	}
	for session, n := range l.counters {
		if found.counters[session] < n {
			differ(nil, "the session %s has the state %d, after %d was confirmed", session, found.counters[session], n)
		}
	}
	return all
}
