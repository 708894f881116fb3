package management

import (
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/trace"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A traceRequest asks a node for the records of a trace. From has the number of the next record by node.
type traceRequest struct {
	VirtualHost, Name string
	From              map[string]uint64
}

// A tracePage is a node's answer.
type tracePage struct {
	Node string
	trace.Page
}

// Trace returns the records of a trace that follow a cursor, from all nodes that respond. They have payloads and addresses, so it needs
// the tag Administrator.
func (s *Service) Trace(ctx context.Context, c *Caller, vhost, name, after string) (client.TracePage, error) {
	if err := c.Require(Administrator); err != nil {
		return client.TracePage{}, err
	}
	v, err := s.visibleHost(c, vhost)
	if err != nil {
		return client.TracePage{}, err
	}
	if _, err := s.Object(c, object.Key{Kind: object.KindTrace, VirtualHost: v.Name(), Name: name}); err != nil {
		return client.TracePage{}, err
	}
	r := &traceRequest{VirtualHost: v.Name(), Name: name}
	if r.From, err = parseTraceCursor(after); err != nil {
		return client.TracePage{}, errcode.Errorf(errcode.Invalid, "after must be empty, or the field next of an earlier page")
	}
	pages := []tracePage{s.Cluster.traceHere(r)}
	for _, response := range s.Cluster.askPeers(ctx, peerRequest{Trace: r}) {
		if p := new(tracePage); json.Unmarshal(response, p) == nil && p.Node != "" {
			pages = append(pages, *p)
		}
	}
	return mergeTracePages(pages, r.From), nil
}

func (cl *Cluster) traceHere(r *traceRequest) tracePage {
	p := tracePage{Node: cl.options.Name}
	if v, err := cl.hub.VirtualHost(r.VirtualHost); err == nil {
		p.Page = v.Traces.Read(r.Name, r.From[p.Node])
	}
	return p
}

// parseTraceCursor reads a cursor, which is traceRequest.From as JSON.
func parseTraceCursor(text string) (from map[string]uint64, err error) {
	if text != "" {
		err = json.Unmarshal([]byte(text), &from)
	}
	if from == nil {
		from = make(map[string]uint64)
	}
	return from, err
}

// mergeTracePages joins the pages of the nodes, up to the time at which the first of them is cut. It moves the numbers in from on.
func mergeTracePages(pages []tracePage, from map[string]uint64) client.TracePage {
	out, until := client.TracePage{Records: []object.TraceRecord{}}, time.Time{}
	for _, p := range pages {
		if !p.More {
			continue
		}
		if last := slices.MaxFunc(p.Records, byTime).Time; !out.More || last.Before(until) {
			out.More, until = true, last
		}
	}
	for _, p := range pages {
		out.Lost += max(p.First, from[p.Node]) - from[p.Node]
		from[p.Node] = p.First
		for _, r := range p.Records {
			if out.More && r.Time.After(until) {
				break
			}
			r.Node = p.Node
			out.Records = append(out.Records, r)
			from[p.Node]++
		}
	}
	slices.SortStableFunc(out.Records, byTime)
	next, _ := json.Marshal(from) // it is plain data
	out.Next = string(next)
	return out
}

func byTime(a, b object.TraceRecord) int { return a.Time.Compare(b.Time) }
