package link

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/object"
)

const (
	// placeInterval is how often a node looks for links that no node runs.
	placeInterval = 100 * time.Millisecond
	// preferenceTimeout is how long such a link waits for the node that its name prefers. That spreads the links over the nodes.
	preferenceTimeout = 500 * time.Millisecond
	// spreadTimeout is how long the members must stay the same before links return to their preferred nodes.
	spreadTimeout = 30 * time.Second
	// retiredTimeout is how long a run that has ended still tidies up for its link.
	retiredTimeout = 10 * time.Second
)

// place stops the runs whose links have changed, and starts those that no node has. It reports whether any link does not run here.
func (s *Service) place(ctx context.Context) (elsewhere bool) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for key, r := range s.runs {
		switch o := s.wanted[key]; {
		case syncs.Closed(r.ended):
			delete(s.runs, key)
			s.retire(key, r)
		case o == nil || o.Revision != r.object.Revision:
			r.stop(change{o})
		}
	}
	s.tidyRetired()
	_, online := s.options.Hub.Node().MemberNodes()
	s.spreadLocked(online)
	for key, o := range s.wanted {
		if s.runs[key] != nil {
			continue
		}
		v, err := s.options.Hub.VirtualHost(key.VirtualHost)
		if elsewhere = true; err != nil || !v.HasLease() || v.IsClaimed(claimOf(key)) {
			delete(s.waiting, key)
			continue
		}
		if s.waiting[key].IsZero() {
			s.waiting[key] = time.Now()
		}
		if len(online) < 2 || preferred(key, online) == s.options.Hub.Node().NodeName() || time.Since(s.waiting[key]) >= preferenceTimeout {
			delete(s.waiting, key)
			s.runs[key] = s.start(ctx, v, o)
		}
	}
	return elsewhere
}

// spreadLocked gives links to their preferred nodes, once when the members have stayed the same for a while. A rolling restart would
// otherwise leave most links on the node that came back first.
func (s *Service) spreadLocked(online []string) {
	if online = slices.Sorted(slices.Values(online)); !slices.Equal(online, s.online) {
		s.online, s.spreadAt = online, time.Now().Add(spreadTimeout)
	}
	if s.spreadAt.IsZero() || time.Now().Before(s.spreadAt) || len(online) < 2 {
		return
	}
	s.spreadAt = time.Time{}
	for key, r := range s.runs {
		if r.spec.Mode != object.LinkOnce && preferred(key, online) != s.options.Hub.Node().NodeName() {
			r.stop(nil)
		}
	}
}

// A retired run has ended while its link stays. If the link is deleted before another run has connected, its ends still tidy up.
type retired struct {
	*run
	until time.Time
}

func (s *Service) retire(key object.Key, r *run) {
	switch {
	case r.removed:
		delete(s.retired, key)
	case r.ends != nil:
		s.retired[key] = retired{r, time.Now().Add(retiredTimeout)}
	}
}

func (s *Service) tidyRetired() {
	for key, r := range s.retired {
		deleted := s.wanted[key] == nil && s.runs[key] == nil
		if deleted {
			s.running.Go(func() { r.tidy(r.ends, nil, s.takeDiscard(r.object, nil)) }) // ends after removeTimeout for each end
		}
		if deleted || time.Now().After(r.until) {
			delete(s.retired, key)
		}
	}
}

// preferred returns the node with the highest hash for a link. Each other link keeps its node when one node comes or goes.
func preferred(link object.Key, nodes []string) string {
	return slices.MaxFunc(nodes, func(a, b string) int {
		return strings.Compare(object.SumOf([]byte(link.String()+a)).String(), object.SumOf([]byte(link.String()+b)).String())
	})
}
