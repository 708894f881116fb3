package metadata

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/visibility"
	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// In a cluster every request comes from a Caller (package metarpc), and is made only in the term for which it was sent. Its entry has a
// Receipt. So a caller whose response was lost with the leader finds in its own log whether the request has taken effect.

// A Caller is one call of a member of the cluster.
type Caller struct {
	visibility.Process
	Call  uint64 // its number in the process
	Term  uint64 // of the leader
	Lease uint64
	// Dropped is the revision at which the shards had no data under the names of the virtual hosts that the request creates.
	Dropped uint64
}

// A Receipt has the results of a call that has taken effect.
type Receipt struct {
	Process uint64          `json:"process"`
	Call    uint64          `json:"call"`
	Results []object.Result `json:"results"`
}

// ErrOutdated is the error of a call that has changed nothing, and must be made anew: its lease has ended, a virtual host was
// deleted after Caller.Dropped, or the roster has changed meanwhile.
var ErrOutdated = errors.New("the call is outdated")

// ApplyFor is Apply for a member of the cluster. The change is not begun after ctx has ended.
func (s *Store) ApplyFor(ctx context.Context, c Caller, r Request) ([]object.Result, error) {
	return s.writer().enqueue(&applyRequest{ctx: ctx, Request: r, caller: &c})
}

// admit returns why a request may not be planned now; change is held.
func (s writer) admit(a *applyRequest) error {
	c := a.caller
	switch {
	case c == nil:
		return nil
	case c.Term != s.plannedIn:
		return errNotLeading
	case a.ctx.Err() != nil:
		return a.ctx.Err()
	}
	s.mu.RLock()
	defer s.mu.RUnlock()
	l, _ := s.Leases().Of(c.Process)
	if l.Number != c.Lease || l.State != visibility.Held || s.hostDeleted > c.Dropped && len(s.newHostsLocked(a.Changes)) > 0 {
		return ErrOutdated
	}
	return nil
}

// NewHosts returns the names of the virtual hosts that changes would create, and the revision for which that holds.
func (s *Store) NewHosts(changes []object.Change) (names []string, revision uint64) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.writer().newHostsLocked(changes), s.state.Revision()
}

func (s writer) newHostsLocked(changes []object.Change) (names []string) {
	for i := range changes {
		if c := &changes[i]; c.Kind == object.KindVirtualHost && c.Delete == "" {
			if _, exists := s.state.Get(c.Key); !exists {
				names = append(names, c.Name)
			}
		}
	}
	return names
}

// clientOf returns the client of a request; nil if it has none.
func (s writer) clientOf(a *applyRequest) *catalog.Client {
	if !a.Client {
		return nil
	}
	c := new(catalog.Client)
	for _, l := range s.Leases() {
		c.Running = append(c.Running, l.ID)
	}
	return c
}

// entryFor returns the entry with a command and the receipts of its callers.
func (s writer) entryFor(all []*applyRequest, p plan) []byte {
	var receipts []Receipt
	for i, a := range all {
		if a.caller != nil {
			receipts = append(receipts, Receipt{a.caller.ID, a.caller.Call, p.results[i]})
		}
	}
	if len(receipts) == 0 {
		return commandEntry(p.command)
	}
	encoded, err := json.Marshal(receipts)
	if err != nil {
		panic(fmt.Sprintf("results %+v are not plain data: %v", p.results, err))
	}
	return append(codec.AppendText([]byte{kindCalls}, encoded), p.command...)
}

// applyCalls applies an entry with receipts.
func (m machine) applyCalls(data []byte) ([]catalog.Change, error) {
	in := codec.NewReader(data, errors.New("receipts are cut short"))
	encoded := in.Bytes()
	if in.Err() != nil {
		return nil, in.Err()
	}
	command, err := m.decode(in.Rest())
	if err != nil { // first: the caller of a command that is skipped must find no receipt
		return nil, err
	}
	if m.recovered && m.o.OnReceipt != nil {
		var receipts []Receipt
		if err := json.Unmarshal(encoded, &receipts); err != nil {
			return nil, fmt.Errorf("decode receipts: %w", err)
		}
		for _, r := range receipts {
			m.o.OnReceipt(r)
		}
	}
	return m.applyCommand(command), nil
}
