package fleet

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"net/http"
	"os"
	"time"

	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// All clients update one shadow, each its own key with a rising number. An update without a response may take effect later or never, so
// the order of updates is that of their versions. The observer learns that order from a persistent session: it must get every version, and
// no version before its predecessor. The state of each version follows from the order, and every read is compared with it.

const (
	shadowPath  = "/things/thing-0/shadow"
	shadowTopic = "$aws" + shadowPath
	observerID  = "fleet-observer"
)

// An update sets a client's key.
type update struct {
	client string
	number int
}

func (u update) String() string { return fmt.Sprint(u.client, "/", u.number) }

// A document is a response about the shadow.
type document struct {
	Version int
	State   struct{ Reported map[string]int }
}

// shadow is the ledger's knowledge of the shadow.
type shadow struct {
	highest  int // of the versions that anyone has seen
	updates  map[int]update
	versions map[update]int
	states   []map[string]int // by version, as far as the observer has come
	reads    []document       // that are not compared yet
	skipped  map[int]bool     // versions that the observer has missed; false once they have come
	gap      [2]int           // the first version that force-new-cluster has left out, and the first after them
	received int              // messages of the observer, with repetitions
	raised   bool             // the observer has yet to pass the versions that force-new-cluster leaves out
}

func newShadow() shadow {
	return shadow{updates: map[int]update{}, versions: map[update]int{}, states: []map[string]int{{}}, skipped: map[int]bool{}}
}

func (l *Ledger) highestVersion() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.shadow.highest
}

// Received returns how many messages the observer has got, with repetitions.
func (l *Ledger) Received() int {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.shadow.received
}

func (l *Ledger) noteLocked(u update, version int) {
	s := &l.shadow
	if s.gap[0] <= version && version < s.gap[1] {
		l.fault("the persistent session has missed version %d of the shadow", version)
	}
	if other, ok := s.updates[version]; ok && other != u {
		l.fault("an accepted update is lost: version %d of the shadow is both %v and %v", version, other, u)
	}
	if other, ok := s.versions[u]; ok && other != version {
		l.fault("update %v has taken effect twice, as the versions %d and %d", u, other, version)
	}
	s.updates[version], s.versions[u], s.highest = u, version, max(s.highest, version)
}

// change makes an update by a function that returns its response.
func (l *Ledger) change(u update, send func() (document, error)) error {
	before := l.highestVersion()
	d, err := send()
	if refusalOf(err).Status == http.StatusConflict {
		l.fault("update %v has no condition, but is in conflict with another: %v", u, err)
	}
	if err != nil {
		return err
	}
	if d.Version <= before {
		l.fault("the version of the shadow goes back: update %v gets %d, and began after version %d", u, d.Version, before)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.noteLocked(u, d.Version)
	l.counts[updates]++
	return nil
}

func (l *Ledger) changeOverHTTP(ctx context.Context, api *API, u update) error {
	return l.change(u, func() (d document, err error) {
		body := fields{"state": fields{"reported": fields{u.client: u.number}}}
		err = api.Do(ctx, Call{Service: Data, Method: http.MethodPost, Target: shadowPath, Body: body}, &d)
		return d, err
	})
}

// read reads the shadow by a function.
func (l *Ledger) read(get func() (document, error)) error {
	before := l.highestVersion()
	d, err := get()
	if err != nil && refusalOf(err).Status != http.StatusNotFound { // no shadow is version 0
		return err
	}
	if d.Version < before {
		l.fault("the version of the shadow goes back: a read gets %d, and began after version %d", d.Version, before)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.shadow.highest, l.shadow.reads = max(l.shadow.highest, d.Version), append(l.shadow.reads, d)
	l.counts["reads"]++
	return nil
}

func (l *Ledger) readOverHTTP(ctx context.Context, api *API) error {
	return l.read(func() (d document, err error) {
		err = api.Do(ctx, Call{Service: Data, Method: http.MethodGet, Target: shadowPath}, &d)
		return d, err
	})
}

func (w *worker) useShadow() error {
	if err := w.conn.Subscribe(0, shadowTopic+"/+/accepted", shadowTopic+"/+/rejected"); err != nil {
		return err
	}
	next := func() update {
		w.updates++
		return update{w.Name, w.updates}
	}
	request := func(operation string, token update, members string) (d document, err error) {
		response, err := w.conn.Request(shadowTopic+operation, token.String(), members)
		if err == nil {
			err = json.Unmarshal(response, &d)
		}
		return d, err
	}
	overMQTT := func() error {
		u := next()
		return w.ledger.change(u, func() (document, error) {
			return request("/update", u, fmt.Sprintf(`"state":{"reported":{%q:%d}}`, u.client, u.number))
		})
	}
	return w.loop(100*time.Millisecond, overMQTT, overMQTT,
		func() error { return w.ledger.changeOverHTTP(w.ctx, w.api, next()) },
		func() error { return w.ledger.read(func() (document, error) { return request("/get", next(), "") }) },
		func() error { return w.ledger.readOverHTTP(w.ctx, w.api) },
	)
}

// Observe takes the messages of the persistent session until stop is closed. One goroutine may call it at a time, for any node.
func (l *Ledger) Observe(b Broker, stop <-chan struct{}) error {
	return l.tolerate(l.observeUntil(b, func() bool {
		select {
		case <-stop:
			return true
		default:
			return false
		}
	}))
}

func (l *Ledger) observeUntil(b Broker, done func() bool) error {
	const pollInterval = 50 * time.Millisecond
	c, err := Connect(b, l.certificate, observerID, Persistent)
	if err != nil {
		return err
	}
	defer c.Close()
	if !c.present {
		l.fault("the observer's session is lost")
	}
	// The answer to the last packet, a ping, says that the broker has the acknowledgements.
	for pinged := false; ; {
		if !pinged && done() {
			pinged, c.output = true, (&packet.Pingreq{}).Append(c.output, version)
			defer b.track("PINGREQ of the observer")()
		}
		if err := c.socket.SetReadDeadline(time.Now().Add(pollInterval)); err != nil {
			return err
		}
		p, err := c.read()
		switch p := p.(type) {
		case *packet.Publish:
			err = l.observe(p.Payload)
		case *packet.Pingresp:
			return nil
		}
		if err != nil && !errors.Is(err, os.ErrDeadlineExceeded) {
			return fmt.Errorf("observe the shadow: %w", err)
		}
	}
}

// observe records a message about an accepted update. QoS 1 may repeat it.
func (l *Ledger) observe(payload []byte) error {
	var d document
	if err := json.Unmarshal(payload, &d); err != nil || len(d.State.Reported) != 1 {
		return errors.Join(fmt.Errorf("the message %.200s is about no update", payload), err)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &l.shadow
	s.received++
	for client, number := range d.State.Reported {
		l.noteLocked(update{client, number}, d.Version)
	}
	s.passRaise(d.Version)
	if d.Version > len(s.states) {
		l.fault("the persistent session gets version %d of the shadow after version %d", d.Version, len(s.states)-1)
	}
	if s.skipped[d.Version] {
		s.skipped[d.Version] = false
		l.fault("the persistent session gets version %d of the shadow late, after version %d", d.Version, len(s.states)-1)
	}
	for v := len(s.states); v < d.Version; v++ {
		s.skipped[v] = true
	}
	for len(s.states) <= d.Version {
		state := maps.Clone(s.states[len(s.states)-1])
		if u, ok := s.updates[len(s.states)]; ok {
			state[u.client] = u.number
		}
		s.states = append(s.states, state)
		l.counts[observed]++
	}
	return nil
}

// ExpectRaise allows the shadow one gap of a million versions or more, which force-new-cluster makes.
func (l *Ledger) ExpectRaise() {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.shadow.raised = true
}

// passRaise fills an expected gap before a version with the last state. It stops at a version that has an update, which the observer has missed.
func (s *shadow) passRaise(version int) {
	if !s.raised || version-len(s.states) < 1_000_000 {
		return
	}
	s.raised, s.gap = false, [2]int{len(s.states), version}
	for len(s.states) < version && s.updates[len(s.states)] == (update{}) {
		s.states = append(s.states, s.states[len(s.states)-1])
	}
}

// inspectShadow makes one more update, which the observer must get after all others. Then it compares the reads with the states.
func (l *Ledger) inspectShadow(ctx context.Context, b Broker, api *API) error {
	if err := l.changeOverHTTP(ctx, api, update{"inspection", int(time.Now().UnixMicro())}); err != nil {
		return err
	}
	if err := l.readOverHTTP(ctx, api); err != nil {
		return err
	}
	deadline := time.Now().Add(patience)
	err := l.observeUntil(b, func() bool {
		l.mu.Lock()
		defer l.mu.Unlock()
		return len(l.shadow.states) > l.shadow.highest || time.Now().After(deadline)
	})
	if err == nil {
		l.compareReads()
	}
	return err
}

func (l *Ledger) compareReads() {
	l.mu.Lock()
	defer l.mu.Unlock()
	s := &l.shadow
	if len(s.states) <= s.highest {
		l.fault("the persistent session gets nothing after version %d of the shadow, which has version %d", len(s.states)-1, s.highest)
		return
	}
	for _, d := range s.reads { // after a missed version, which is a fault already, the states are wrong
		if want := s.states[d.Version]; len(s.skipped) == 0 && !maps.Equal(d.State.Reported, want) {
			l.fault("version %d of the shadow was read as %v, but its updates make it %v", d.Version, d.State.Reported, want)
			break
		}
	}
	s.reads = nil
}
