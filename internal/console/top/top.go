// Package top computes the activity of a broker from two samples: queues by depth and rate, and clients. It also
// lays out the result; screen.go shows it on a terminal. The broker's command line and the kubectl plugin use it.
package top

import (
	"cmp"
	"context"
	"fmt"
	"iter"
	"slices"
	"strconv"
	"strings"
	"time"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/console"
)

// Sample is the state of a broker at one time.
type Sample struct {
	At          time.Time
	Queues      []admin.QueueState
	Connections []admin.ConnectionState
	State       admin.SafeToStop
	Members     []admin.Member // none on a single node
	Node        string         // the member whose counters Queues has; those of others differ
	Listed      []string       // the members whose connections are listed
}

// Order is the order of the queues.
type Order string

// The orders.
const (
	ByDepth Order = "depth"
	ByBytes Order = "bytes"
	ByIn    Order = "in"
	ByOut   Order = "out"
	ByName  Order = "name"
)

// Orders are all orders, in the sequence in which a key switches them.
var Orders = []Order{ByDepth, ByBytes, ByIn, ByOut, ByName}

// Queue is a queue with its rates, in messages a second.
type Queue struct {
	VirtualHost string  `json:"vhost"`
	Name        string  `json:"name"`
	Ready       int     `json:"ready"`
	Unacked     int     `json:"unacked"`
	Bytes       int64   `json:"bytes"`
	Consumers   int     `json:"consumers"`
	In          float64 `json:"inPerSecond"`
	Out         float64 `json:"outPerSecond"`
	Settled     float64 `json:"settledPerSecond"`
}

// Totals are those of all queues.
type Totals struct {
	Connections int     `json:"connections"`
	Queues      int     `json:"queues"`
	Ready       int     `json:"ready"`
	Unacked     int     `json:"unacked"`
	Bytes       int64   `json:"bytes"`
	In          float64 `json:"inPerSecond"`
	Out         float64 `json:"outPerSecond"`
	Draining    bool    `json:"draining,omitempty"`
}

// Picture is the result of two samples.
type Picture struct {
	At          time.Time               `json:"at"`
	Totals      Totals                  `json:"totals"`
	Queues      []Queue                 `json:"queues"`
	Connections []admin.ConnectionState `json:"connections"`
	Members     []admin.Member          `json:"members,omitempty"`
	// ConnectionsOf names the members whose connections are listed, unless that is all of them.
	ConnectionsOf []string `json:"connectionsOf,omitempty"`
}

// View selects the content of a picture.
type View struct {
	Order Order
	VHost string // empty is all
	Most  int    // rows; 0 is all
}

// Between returns the activity between two samples; the first may be the zero value, and then there are no rates.
func (v View) Between(before, now Sample) Picture {
	seconds := 0.0
	if !before.At.IsZero() && before.Node == now.Node {
		seconds = now.At.Sub(before.At).Seconds()
	}
	was := make(map[[2]string]admin.QueueState, len(before.Queues))
	for _, q := range before.Queues {
		was[[2]string{q.VirtualHost, q.Name}] = q
	}
	p := Picture{At: now.At, Members: now.Members, Queues: []Queue{}, Connections: []admin.ConnectionState{}}
	if len(now.Listed) < len(now.Members) {
		p.ConnectionsOf = slices.Sorted(slices.Values(now.Listed))
	}
	for _, q := range now.Queues {
		if v.VHost != "" && q.VirtualHost != v.VHost {
			continue
		}
		old, known := was[[2]string{q.VirtualHost, q.Name}]
		rate := func(a, b uint64) float64 {
			if !known || seconds <= 0 || b < a { // it is new, or another one of that name
				return 0
			}
			return float64(b-a) / seconds
		}
		p.add(Queue{
			VirtualHost: q.VirtualHost, Name: q.Name, Ready: q.Ready, Unacked: q.Unacked, Bytes: q.Bytes, Consumers: q.Consumers,
			In: rate(old.Published, q.Published), Out: rate(old.Delivered, q.Delivered), Settled: rate(old.Settled, q.Settled),
		})
	}
	for _, c := range now.Connections {
		if v.VHost == "" || c.VirtualHost == v.VHost {
			p.Connections = append(p.Connections, c)
		}
	}
	p.Totals.Connections, p.Totals.Draining = len(p.Connections), now.State.Draining
	slices.SortFunc(p.Queues, v.Order.compare)
	if v.Most > 0 {
		p.Queues, p.Connections = p.Queues[:min(v.Most, len(p.Queues))], p.Connections[:min(v.Most, len(p.Connections))]
	}
	return p
}

func (p *Picture) add(q Queue) {
	p.Queues = append(p.Queues, q)
	t := &p.Totals
	t.Queues++
	t.Ready, t.Unacked, t.Bytes, t.In, t.Out = t.Ready+q.Ready, t.Unacked+q.Unacked, t.Bytes+q.Bytes, t.In+q.In, t.Out+q.Out
}

func (o Order) compare(a, b Queue) int {
	var first int
	switch o {
	case ByBytes:
		first = cmp.Compare(b.Bytes, a.Bytes)
	case ByIn:
		first = cmp.Compare(b.In, a.In)
	case ByOut:
		first = cmp.Compare(b.Out, a.Out)
	case ByName:
	default:
		first = cmp.Compare(b.Ready+b.Unacked, a.Ready+a.Unacked)
	}
	return cmp.Or(first, cmp.Compare(a.VirtualHost, b.VirtualHost), cmp.Compare(a.Name, b.Name))
}

// Summary returns a picture in one line.
func (p Picture) Summary() string {
	t := p.Totals
	s := fmt.Sprintf("%d connections", t.Connections)
	if len(p.ConnectionsOf) > 0 {
		s += " on " + console.Visible(strings.Join(p.ConnectionsOf, " and "))
	}
	s += fmt.Sprintf(", %d queues, %d ready, %d unacknowledged, %s in/s, %s out/s", t.Queues, t.Ready, t.Unacked, rateText(t.In), rateText(t.Out))
	if t.Draining {
		s += ", draining"
	}
	if len(p.Members) > 0 {
		s += fmt.Sprintf(", %d members", len(p.Members))
	}
	if warnings := console.MemberWarnings(p.Members); warnings != nil { // first, for narrow terminals
		s = "WARNING: " + strings.Join(warnings, ", ") + "; " + s
	}
	return s
}

// QueueTable returns a table of the queues.
func (p Picture) QueueTable() (header []string, rows [][]string) {
	header = []string{"VHOST", "QUEUE", "READY", "UNACKED", "BYTES", "CONSUMERS", "IN/S", "OUT/S", "ACK/S"}
	for _, q := range p.Queues {
		rows = append(rows, []string{
			console.Visible(q.VirtualHost), console.Visible(q.Name), strconv.Itoa(q.Ready), strconv.Itoa(q.Unacked), strconv.FormatInt(q.Bytes, 10), strconv.Itoa(q.Consumers),
			rateText(q.In), rateText(q.Out), rateText(q.Settled),
		})
	}
	return header, rows
}

// ConnectionTable returns a table of the connections.
func (p Picture) ConnectionTable() (header []string, rows [][]string) {
	header = []string{"ID", "PROTOCOL", "VHOST", "USER", "CLIENT", "PEER", "TLS", "CHANNELS", "SINCE"}
	for _, c := range p.Connections {
		channels := ""
		if c.Channels > 0 {
			channels = strconv.Itoa(c.Channels)
		}
		rows = append(rows, []string{
			strconv.FormatUint(c.ID, 10), c.Protocol, console.Visible(c.VirtualHost), console.Visible(c.User), console.Visible(c.ClientID),
			c.Peer, strconv.FormatBool(c.TLS), channels, c.Since.UTC().Format("2006-01-02 15:04:05"),
		})
	}
	return header, rows
}

// rateText returns a rate with its significant digits.
func rateText(r float64) string {
	if r == 0 || r >= 100 {
		return strconv.FormatFloat(r, 'f', 0, 64)
	}
	return strings.TrimSuffix(strconv.FormatFloat(r, 'f', 1, 64), ".0")
}

const sampleTimeout = 10 * time.Second

// Take returns a sample of a broker, with the queues of one virtual host or, if vhost is empty, of all.
func Take(ctx context.Context, c *admin.Client, vhost string) (s Sample, err error) {
	ctx, cancel := context.WithTimeout(ctx, sampleTimeout)
	defer cancel()
	if s.Queues, err = c.Queues(ctx, vhost); err != nil {
		return s, err
	}
	s.At = time.Now()
	if s.Connections, err = c.Connections(ctx); err != nil {
		return s, err
	}
	if m, err := c.Members(ctx); err == nil { // a single node has none
		s.Members, s.Node, s.Listed = m.Members, m.Node, []string{m.Node}
	}
	s.State, err = c.SafeToStop(ctx)
	return s, err
}

// Pictures yields a picture for each sample but the first, which has no rates. It ends after an error, or without one
// when ctx ends.
func (v View) Pictures(ctx context.Context, interval time.Duration, look func(context.Context) (Sample, error)) iter.Seq2[Picture, error] {
	return func(yield func(Picture, error) bool) {
		var before Sample
		for first := true; ; first = false {
			now, err := look(ctx)
			switch {
			case ctx.Err() != nil:
				return
			case err != nil:
				yield(Picture{}, err)
				return
			case !first && !yield(v.Between(before, now), nil):
				return
			}
			before = now
			select {
			case <-ctx.Done():
				return
			case <-time.After(interval):
			}
		}
	}
}
