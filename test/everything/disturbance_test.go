package everything

import (
	"context"
	"fmt"
	"syscall"

	"github.com/turnstone-mq/turnstone/test/kit/loopback"
)

// A disturbance ends some nodes at the same time, and starts them again.
type disturbance struct {
	kills        bool // otherwise the stop is orderly
	first, nodes int
}

func (d disturbance) String() string {
	if d.kills {
		return fmt.Sprint("a kill of ", d.nodes)
	}
	return fmt.Sprint("a stop of ", d.nodes)
}

// disturb returns when all nodes are ready again.
func (r *run) disturb(d disturbance) {
	r.checkNodes()
	if r.ctx.Err() != nil {
		return
	}
	ctx, cancel := context.WithTimeout(r.ctx, 2*r.patience)
	defer cancel()
	signal := syscall.SIGTERM
	if d.kills {
		signal = syscall.SIGKILL
	}
	for _, step := range []func(*loopback.Node) error{
		func(n *loopback.Node) error { return n.Signal(signal) },
		func(n *loopback.Node) error {
			code, err := n.AwaitExit(ctx)
			if code != 0 && !d.kills {
				return fmt.Errorf("node %s has ended with the code %d", n.Name, code)
			}
			return err
		},
		(*loopback.Node).Start,
		func(n *loopback.Node) error { return n.AwaitReady(ctx) },
	} {
		for i := range d.nodes {
			if err := step(r.cluster.Nodes[(d.first+i)%r.nodes]); err != nil {
				r.fail("%v: %v", d, err)
				return
			}
		}
	}
}

func (r *run) checkNodes() {
	for _, n := range r.cluster.Nodes {
		if n.Ended() {
			r.fail("node %s has ended by itself", n.Name)
		}
	}
}
