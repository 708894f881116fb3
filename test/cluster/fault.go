package main

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/test/cluster/brokers"
)

// A fault is a kind of failure.
type fault struct {
	weight int
	// inject begins the failure, lets it last, and ends it. The cluster may still be recovering, afterwards and before.
	inject func(*round) error
}

var faults = map[string]fault{
	"kill":           {4, (*round).kill},
	"term":           {2, (*round).terminate},
	"stop":           {3, (*round).freeze},
	"pause":          {3, (*round).pause},
	"slow-disk":      {2, (*round).slowDisks},
	"large-messages": {2, (*round).burst},
	"cut":            {4, (*round).cut},
	"latency":        {1, (*round).delay},
	"full-disk":      {2, (*round).fillDisks},
	"hung-disk":      {2, (*round).hangDisk},
	"power-loss":     {3, (*round).cutPower},
	"clock":          {1, (*round).shiftClock},
	"resize":         {2, (*round).resize},
	"shrink":         {1, (*round).shrinkToOne},
	"replace":        {1, (*round).replace},
	"empty-disk":     {1, (*round).emptyDisk},
}

// parseFaults returns the faults in a list, or all for an empty one, each as often as its weight says.
func parseFaults(list string) (weighted []fault, err error) {
	kinds := slices.Sorted(maps.Keys(faults))
	if list != "" {
		kinds = strings.Split(list, ",")
	}
	for _, kind := range kinds {
		f, ok := faults[kind]
		if !ok {
			return nil, fmt.Errorf("no fault is called %q: there are %s", kind, names(faults))
		}
		weighted = append(weighted, slices.Repeat([]fault{f}, f.weight)...)
	}
	return weighted, nil
}

// injectRandomly injects one fault after the other. Some begin while the cluster recovers from the previous one.
func (r *round) injectRandomly(kinds []fault, period time.Duration) error {
	for end := time.Now().Add(period); time.Now().Before(end) && !r.history.Violated(); {
		if err := pick(r, kinds...).inject(r); err != nil {
			return err
		}
		pause := func() error { return r.sleep(r.between(200*time.Millisecond, 2*time.Second)) }
		then := []func() error{pause}
		if r.random.IntN(5) > 0 {
			then = []func() error{r.recover, pause, r.awaitAnswers}
		}
		if err := steps(then...); err != nil {
			return err
		}
	}
	return nil
}

// outage returns how long a fault lasts: mostly around the timeouts of elections and leases, sometimes beyond all timeouts.
func (r *round) outage() time.Duration {
	return r.between(time.Second, pick[time.Duration](r, 3, 3, 3, 3, 5, 5, 5, 5, 15, 15, 15, 40)*time.Second)
}

// takeDown ends processes, and starts them again after a while.
func (r *round) takeDown(kind string, nodes []*brokers.Node, end func(*brokers.Node)) error {
	down := r.between(0, pick[time.Duration](r, 1, 4, 8)*time.Second)
	r.note(kind, "%v for %v", nodes, down)
	r.cluster.Fail(nodes...)
	for _, n := range nodes {
		end(n)
	}
	for _, n := range nodes {
		if err := n.AwaitExit(); err != nil {
			return err
		}
	}
	return errors.Join(r.sleep(down), r.startMembers())
}

func (r *round) kill() error { return r.takeDown("kill", r.victims(), (*brokers.Node).Kill) }

func (r *round) terminate() error { return r.takeDown("term", r.victims(), (*brokers.Node).Terminate) }

// cutPower cuts the links first: a machine without power does not close its connections.
func (r *round) cutPower() error {
	defer r.cluster.Network.Reconnect()
	return r.takeDown("power-loss", r.victims(), func(n *brokers.Node) {
		n.CutPower(r.random.Uint64())
		r.cutConnections([]*brokers.Node{n}, r.cluster.Nodes)
	})
}

func (r *round) freeze() error {
	nodes, d := r.minority(), r.outage()
	r.note("stop", "%v for %v", nodes, d)
	r.cluster.Fail(nodes...)
	for _, n := range nodes {
		n.Freeze()
		defer n.Thaw()
	}
	return r.sleep(d)
}

// pause stops one member of a healthy cluster, or cuts it off, for up to ten seconds. Its clients must notice nothing else.
func (r *round) pause() error {
	if err := steps(r.recover, r.awaitAnswers); err != nil {
		return err
	}
	n, d, how := r.one(), r.between(2*time.Second, 10*time.Second), pick(r, "stopped", "cut off")
	r.note("pause", "%v is %s for %v", n, how, d)
	away := func() error {
		r.cluster.Fail(n)
		if how == "stopped" {
			n.Freeze()
			defer n.Thaw()
		} else {
			others := brokers.Without(r.cluster.Members(), n)
			r.cutConnections([]*brokers.Node{n}, others)
			r.cutConnections(others, []*brokers.Node{n})
			defer r.cluster.Network.Reconnect()
		}
		return r.sleep(d)
	}
	return r.clients.Outlast(r.ctx, n, func() error { return steps(away, r.recover) })
}

// latencyWindow is how long a member may still find its disk slow after the delay has ended. It judges by the median of its last five
// writes, and measures a quiet disk once a second.
const latencyWindow = 4 * time.Second

// slowDisks delays the syncs of one member, which then gives up its clients, or of all members, whose clients must only wait.
func (r *round) slowDisks() error {
	nodes, delay, d := r.cluster.Members(), r.between(20*time.Millisecond, 100*time.Millisecond), r.between(3*time.Second, 20*time.Second)
	var aftermath time.Duration
	if r.random.IntN(3) > 0 {
		nodes, delay, aftermath = r.some(1), r.between(150*time.Millisecond, 400*time.Millisecond), latencyWindow
		r.cluster.Fail(nodes...)
	}
	r.note("slow-disk", "%v by %v for %v", nodes, delay, d)
	end := slowDown(nodes, delay)
	err := r.sleep(d)
	end()
	return errors.Join(err, r.sleep(aftermath))
}

func slowDown(nodes []*brokers.Node, delay time.Duration) (end func()) {
	for _, n := range nodes {
		n.SlowDisk(delay)
	}
	return func() {
		for _, n := range nodes {
			n.SlowDisk(0)
		}
	}
}

// burst publishes messages of the largest size all at once, to disks that may be slow. No node is excused.
func (r *round) burst() error {
	if err := r.recover(); err != nil {
		return err
	}
	count, delay := 4+r.random.IntN(13), pick[time.Duration](r, 0, 20, 50)*time.Millisecond
	r.note("large-messages", "%d of %d bytes, with syncs that are slower by %v", count, r.cluster.MessageBytes(), delay)
	defer slowDown(r.cluster.Members(), delay)()
	return r.clients.Burst(r.ctx, count)
}

func (r *round) cutConnections(from, to []*brokers.Node) {
	for _, a := range from {
		for _, b := range to {
			r.cluster.Network.Cut(a.Host, b.Host)
		}
	}
}

// cut drops packets in one direction or both: between a minority and the rest, between two members, or between all.
func (r *round) cut() error {
	members := r.cluster.Members()
	from := r.minority()
	to := brokers.Without(members, from...)
	switch r.random.IntN(6) {
	case 0:
		from, to = members, members
	case 1, 2:
		from, to = from[:1], to[:1]
		r.cluster.Excuse(to...) // either end may lose its lease
	}
	r.cluster.Fail(from...)
	d, direction := r.outage(), pick(r, "to", "from", "to and from", "to and from")
	r.note("cut", "%v %s %v for %v", from, direction, to, d)
	if direction != "from" {
		r.cutConnections(from, to)
	}
	if direction != "to" {
		r.cutConnections(to, from)
	}
	defer r.cluster.Network.Reconnect()
	return r.sleep(d)
}

// delay gives each link a latency, which no client may notice but by its pace. It lasts until the next such fault.
func (r *round) delay() error {
	limit := pick[time.Duration](r, 1, 10, 50) * time.Millisecond
	r.note("latency", "below %v on each link from now on", limit)
	for _, from := range r.cluster.Nodes {
		for _, to := range r.cluster.Nodes {
			r.cluster.Network.Delay(from.Host, to.Host, r.between(0, limit))
		}
	}
	return r.sleep(time.Second)
}

// shiftClock sets the clock of one member, and corrects the others. It lasts until the next such fault.
func (r *round) shiftClock() error {
	shifted, offset := r.one(), pick[time.Duration](r, -1, 1)*r.between(0, pick(r, time.Second, time.Minute, 10*time.Minute))
	r.note("clock", "%v is off by %v from now on", shifted, offset)
	r.history.Skew()
	for _, n := range brokers.Without(r.cluster.Members(), shifted) {
		n.SetClock(0)
	}
	shifted.SetClock(offset)
	return r.sleep(2 * time.Second)
}

func (r *round) fillDisks() error {
	nodes, d := r.victims(), r.between(4*time.Second, 15*time.Second)
	r.note("full-disk", "%v for %v", nodes, d)
	return r.withFullDisks(nodes, d)
}

// roomDelay is how long messages may be refused after a disk has grown: a journal looks once a second, and then tells the leaders.
const roomDelay = 2 * time.Second

func (r *round) withFullDisks(nodes []*brokers.Node, d time.Duration) (err error) {
	r.cluster.Fail(nodes...)
	end := r.history.Shortage()
	defer func() { end(r.history.Now()) }()
	for _, n := range nodes {
		err = errors.Join(err, n.FillDisk(r.ctx))
	}
	err = errors.Join(err, r.sleep(d))
	for _, n := range nodes {
		err = errors.Join(err, n.GrowDisk())
	}
	return errors.Join(err, r.sleep(roomDelay))
}

func (r *round) hangDisk() error {
	n, d := r.one(), r.outage()
	r.note("hung-disk", "%v for %v", n, d)
	return r.withHungDisk(n, d)
}

func (r *round) withHungDisk(n *brokers.Node, d time.Duration) error {
	const patience = 20 * time.Second // the broker ends after 30 s
	r.cluster.Fail(n)
	n.HangDisk()
	if d < patience {
		defer n.ResumeDisk()
		return r.sleep(d)
	}
	n.ExpectFailure()
	err := r.sleep(d)
	n.Kill()
	return errors.Join(err, n.Start())
}
