package mqtt

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link/end"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// subscribe waits for the SUBACK, unless that is stuck behind messages which the engine takes only after OpenSource has returned.
func (c *connection) subscribe(ctx context.Context) error {
	filters := c.client.Filters
	if missing := c.client.missing.Load(); missing != nil && c.client.version != packet.V5 {
		filters = *missing // the peer would send the retained messages of the others again [MQTT-3.8.4-3]
	}
	if len(filters) == 0 {
		return nil
	}
	c.request(filters)
	ctx, cancel := context.WithTimeoutCause(ctx, 3*c.keepAlive, errors.New("the peer has not answered the subscription"))
	defer cancel()
	return c.stream.Await(ctx, c.in.opened)
}

// request sends a SUBSCRIBE.
func (c *connection) request(filters []end.Filter) {
	p := packet.Subscribe{PacketID: subscribeID}
	for _, f := range filters {
		s := packet.Subscription{Filter: f.Filter, QoS: f.QoS}
		if c.client.version == packet.V5 {
			s.NoLocal, s.RetainAsPublished, s.RetainHandling = !strings.HasPrefix(f.Filter, "$share/"), true, 1 // [MQTT5-3.8.3-4]
		}
		p.Subscriptions = append(p.Subscriptions, s)
	}
	c.mu.Lock()
	c.in.requested = filters
	c.mu.Unlock()
	c.stream.Append(func(dst []byte) []byte { return p.Append(dst, c.client.version) })
	c.stream.Flush()
}

// handleSuback goes on with the filters that the peer allows. It fails if the connection has nothing left to carry.
func (c *connection) handleSuback(frame []byte) error {
	var p packet.Suback
	if err := p.Decode(frame, c.client.version); err != nil {
		return err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	requested := c.in.requested
	if len(requested) == 0 || p.PacketID != subscribeID || len(p.Reasons) != len(requested) {
		return errors.New("the peer has sent a SUBACK that fits no SUBSCRIBE")
	}
	var missing []end.Filter
	var refusals []string
	for i, reason := range p.Reasons {
		if reason >= packet.Failure {
			missing = append(missing, requested[i])
			refusals = append(refusals, fmt.Sprintf("%.200q: %s", requested[i].Filter, describe(reason, p.Properties)))
		}
	}
	c.in.requested = nil
	c.client.missing.Store(&missing)
	if len(missing) > 0 {
		err := errors.New("the peer has refused the subscription to " + strings.Join(refusals, "; and to "))
		if len(missing) == len(c.client.Filters) && !c.client.Writes {
			return err
		}
		if c.in.inbox != nil {
			c.in.inbox.Warn(err)
		}
		c.in.refused.Raise()
	}
	c.in.opened.Raise()
	return nil
}

// retryRefused asks for the refused filters again after each refusal and a pause, until the connection ends.
func (c *connection) retryRefused() {
	for {
		select {
		case <-c.in.refused:
		case <-c.stream.Done():
			return
		}
		if !syncs.Sleep(c.client.Spec.Retry(), c.stream.Done()) {
			return
		}
		if missing := c.client.missing.Load(); missing != nil && len(*missing) > 0 {
			c.request(*missing)
		}
	}
}
