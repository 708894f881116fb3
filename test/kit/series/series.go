// Package series has clients that write a few series of the history through the admin API, and a ledger of what those must contain. The soak
// test and the cluster test run them under faults.
//
// All clients append to all series, also with earlier times, and delete some of their points. A confirmed point must be there exactly
// once. A request without a response may have taken effect, but only as a whole. No other point may appear.
package series

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"time"

	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
)

const (
	maxBatch = 6
	// maxPadding makes values large enough to fill blocks within seconds.
	maxPadding = 400
	pause      = 100 * time.Millisecond
)

var names = [...]string{"ledger/a", "ledger/b"}

// Counts are the operations of a ledger, by their names.
type Counts map[string]int

// Check returns an error unless points were appended and deleted.
func (n Counts) Check() error {
	if n["appended"] == 0 || n["deleted"] == 0 {
		return fmt.Errorf("the series have done too little: %v", n)
	}
	return nil
}

// A fate is what the ledger knows of a point.
type fate uint8

const (
	unsure  fate = iota // its append has had no response
	stored              // it must be there
	leaving             // its deletion has had no response
	deleted
)

type point struct {
	series, id string // the id is empty until it is known
	batch      *[]*point
	fate       fate
}

// A Ledger knows the points of all clients. It is safe for concurrent use.
type Ledger struct {
	onFault func(text string)

	mu     sync.Mutex        // guards the rest
	points map[string]*point // by their values
	counts Counts
}

// NewLedger returns a ledger without points.
func NewLedger(onFault func(text string)) *Ledger {
	return &Ledger{onFault: onFault, points: make(map[string]*point), counts: Counts{}}
}

// AddTo adds the ledger's counts to others.
func (l *Ledger) AddTo(sum Counts) {
	l.mu.Lock()
	defer l.mu.Unlock()
	for name, n := range l.counts {
		sum[name] += n
	}
}

// Run is one client. It writes until stop is closed, or a request fails.
func (l *Ledger) Run(ctx context.Context, c *admin.Client, random *rand.Rand, stop <-chan struct{}) error {
	var own []*point
	for {
		batch, err := l.append(ctx, c, random)
		if own = append(own, batch...); err == nil && random.IntN(3) == 0 {
			i := random.IntN(len(own))
			err = l.delete(ctx, c, own[i])
			own[i], own = own[len(own)-1], own[:len(own)-1]
		}
		if err != nil {
			return err
		}
		select {
		case <-stop:
			return nil
		case <-time.After(pause):
		}
	}
}

func (l *Ledger) append(ctx context.Context, c *admin.Client, random *rand.Rand) ([]*point, error) {
	name, sent := names[random.IntN(len(names))], make([]admin.Point, 1+random.IntN(maxBatch))
	var batch []*point
	l.mu.Lock()
	for i := range sent {
		if sent[i].Value = fmt.Sprint(len(l.points), strings.Repeat(".", random.IntN(maxPadding))); random.IntN(4) == 0 {
			sent[i].Time = time.Now().Add(-time.Duration(random.Int64N(int64(time.Minute))))
		}
		batch = append(batch, &point{series: name, batch: &batch})
		l.points[sent[i].Value] = batch[i]
	}
	l.mu.Unlock()
	ids, err := c.AppendPoints(ctx, admin.SeriesKey{Name: name}, sent...)
	if err != nil {
		return nil, err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	for i, p := range batch {
		p.id, p.fate = ids[i], stored
	}
	l.counts["appended"] += len(batch)
	return batch, nil
}

func (l *Ledger) delete(ctx context.Context, c *admin.Client, p *point) error {
	l.mu.Lock()
	p.fate = leaving
	l.mu.Unlock()
	err := c.DeletePoint(ctx, admin.SeriesKey{Name: p.series}, p.id)
	l.mu.Lock()
	defer l.mu.Unlock()
	if isMissing(err) {
		l.onFault(fmt.Sprintf("the confirmed point %s of %s cannot be deleted: %v", p.id, p.series, err))
	} else if err != nil {
		return err
	}
	p.fate = deleted
	l.counts["deleted"]++
	return nil
}

func isMissing(err error) bool {
	refusal, ok := errors.AsType[*admin.Error](err)
	return ok && refusal.Status == http.StatusNotFound
}

// Inspect compares all series with the ledger. The clients rest, and none of their requests is still on its way.
func (l *Ledger) Inspect(ctx context.Context, c *admin.Client) error {
	found := make(map[string][]admin.Point)
	for _, name := range names {
		for q := (admin.PointQuery{OldestFirst: true, Count: 500}); ; {
			page, err := c.Points(ctx, admin.SeriesKey{Name: name}, q)
			if err != nil && !isMissing(err) {
				return err
			}
			if found[name], q.After = append(found[name], page.Items...), page.Next; page.Next == "" {
				break
			}
		}
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.compare(found)
	return nil
}

func (l *Ledger) compare(found map[string][]admin.Point) {
	isThere := make(map[*point]bool)
	for name, all := range found {
		for i, got := range all {
			p := l.points[got.Value]
			switch {
			case p == nil || p.series != name || p.id != "" && p.id != got.ID:
				l.onFault(fmt.Sprintf("%s has the point %s with %.20q, which no client has appended", name, got.ID, got.Value))
			case isThere[p] || p.fate == deleted:
				l.onFault(fmt.Sprintf("%s has the point %s with %.20q twice, or after its deletion", name, got.ID, got.Value))
			case i > 0 && (got.ID <= all[i-1].ID || got.Time.Before(all[i-1].Time)):
				l.onFault(fmt.Sprintf("%s has the point %s behind %s", name, got.ID, all[i-1].ID))
			}
			isThere[p] = true
		}
		l.counts["inspected"] += len(all)
	}
	for value, p := range l.points {
		if p.fate == stored && !isThere[p] {
			l.onFault(fmt.Sprintf("%s has lost the confirmed point %s with %.20q", p.series, p.id, value))
		}
		if p.fate == unsure && isThere[p] != isThere[(*p.batch)[0]] {
			l.onFault(fmt.Sprintf("%s has only a part of the append with %.20q", p.series, value))
		}
	}
}
