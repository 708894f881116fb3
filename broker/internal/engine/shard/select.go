package shard

import (
	"maps"

	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/queue"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Filters run on the queue's owner, in slices of a queue.Effort. A transient queue has its own, which is renewed whenever its lock is
// released. In a shard all queues of a virtual host share one, which is renewed after each round of operations. So a round takes no
// longer for many queues with heavy filters than for one, and the filters of other virtual hosts do not wait for them.

// An examiner has the queues of one virtual host in a shard take turns at examining. The shard's goroutine owns it.
type examiner struct {
	effort  queue.Effort
	working bool     // it is in examiners.working
	waiting []*Queue // those that are to be examined; an operation is posted while there are any
}

// examiners has the examiners of a shard.
type examiners struct {
	byHost  map[*Host]*examiner
	working []*examiner // their filters have run in this round
	read    int         // see maxRoundReads
}

// of returns the examiner of a virtual host.
func (es *examiners) of(h *Host) *examiner {
	if e := es.byHost[h]; e != nil {
		return e
	}
	if es.byHost == nil {
		es.byHost = make(map[*Host]*examiner)
	}
	maps.DeleteFunc(es.byHost, func(h *Host, _ *examiner) bool { return h.Deleted() })
	es.byHost[h] = new(examiner)
	return es.byHost[h]
}

// endRound renews the efforts.
func (es *examiners) endRound() {
	for _, e := range es.working {
		e.effort.Renew()
		e.working = false
	}
	es.working, es.read = nil, 0
}

// selection has the methods by which a queue runs the filters of its consumers.
type selection struct{ *Queue }

func (q *Queue) selection() selection { return selection{q} }

// readPerStep is how many bytes of a stored message count as one step of a queue.Effort.
const readPerStep = 8

// filter returns sel for the queue's items, some of which have their bodies only on the disk.
func (q selection) filter(sel queue.Filter) queue.Filter {
	if sel == nil {
		return nil
	}
	sel = q.reporting(sel)
	s := q.shard
	var e *examiner
	if s != nil {
		e = s.examiners.of(q.host)
		q.Items().Effort = &e.effort
	} else if q.Items().Effort == nil {
		q.Items().Effort = new(queue.Effort)
	}
	effort := q.Items().Effort
	var whole queue.Item  // shared by all calls, which avoids an allocation
	var m message.Message // likewise
	return func(it *queue.Item) (matches bool, cost int) {
		if e != nil && !e.working {
			e.working, s.examiners.working = true, append(s.examiners.working, e)
		}
		if it.Message != nil {
			return sel(it)
		}
		effort.Add(int(it.Size) / readPerStep)
		if err := q.readInto(&m, it); err != nil {
			q.reportUnreadable(it, err)     //nolint:errcheck // it returns what it has logged
			return false, queue.MaxCost + 1 // a subscription must not discard it
		}
		whole = *it
		whole.Message = &m
		matches, cost = sel(&whole)
		m.Properties, m.Payload = nil, nil // they alias a whole entry
		return matches, cost
	}
}

// reporting returns sel with a warning, now and then, when it gives up.
func (q selection) reporting(sel queue.Filter) queue.Filter {
	st := q.host.store
	return func(it *queue.Item) (matches bool, cost int) {
		if matches, cost = sel(it); cost > queue.MaxCost && st.unexamined.due(st.Now()) {
			st.Logger().Warn("a selector takes too long for a message, which stays in its queue or goes to its subscription unselected: "+
				"use fewer LIKE terms or shorter properties", "vhost", q.host.Name(), "queue", q.name)
		}
		return matches, cost
	}
}

// toExamine ends a step of the queue, and reports whether Examine must be called and no call is scheduled.
func (q selection) toExamine() bool {
	if q.shard == nil {
		q.Items().Effort.Renew()
	}
	if q.examining || !q.Items().Examining() {
		return false
	}
	q.examining = true
	return true
}

func examine(q *Queue, now int64) {
	q.examining = false
	q.Items().Examine(now)
}

// examineLater continues to examine the queue after its owner's other work.
func (q selection) examineLater() {
	if q.shard == nil {
		crash.Go(func() { q.later(examine) }) // ends after one slice
		return
	}
	e := q.shard.examiners.of(q.host)
	if e.waiting = append(e.waiting, q.Queue); len(e.waiting) == 1 {
		q.shard.Later(e.run)
	}
}

// run examines waiting queues until the effort or the reads are spent. It has its own share of both, so that new messages cannot starve them.
func (e *examiner) run(s *Shard, now int64) {
	e.effort.Renew()
	s.examiners.read = 0
	done := 0
	for n := len(e.waiting); done < n && !e.effort.Spent() && s.examiners.read < maxRoundReads; done++ {
		(&taskOp{queue: e.waiting[done], task: task{request: step(examine)}}).Run(s, now)
	}
	clear(e.waiting[:done])
	if e.waiting = e.waiting[done:]; len(e.waiting) > 0 {
		s.Later(e.run)
	} else {
		e.waiting = nil
	}
}
