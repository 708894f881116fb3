package main

// The works of -activemq: OpenWire and STOMP beside ActiveMQ and RabbitMQ.

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/turnstone-mq/turnstone/test/bench/peer"
	"github.com/turnstone-mq/turnstone/test/bench/stomp"
	"github.com/turnstone-mq/turnstone/test/bench/wire"
	"github.com/turnstone-mq/turnstone/test/kit/activemq"
)

const (
	openWireProtocol, stompProtocol = "openwire", "stomp"

	activeMQPeer = "activemq"
	plainSuffix  = "-plain" // of the name of a build that runs without the dialect activemq

	maxIdleSTOMP = 20_000      // connections: all come from one address
	javaTimeout  = time.Minute // for the Java client to start and to end
)

func activeMQWorks(of scale) []work {
	java := func(name, what string, producers, consumers, transaction int) work {
		return work{name: name, what: what, protocol: openWireProtocol, size: 256, publishers: producers, consumers: consumers, transaction: transaction,
			measure: javaThroughput}
	}
	many := min(of.connections, maxIdleSTOMP)
	return []work{
		java("openwire-16x4-256B", "Java client, persistent synchronous sends, auto-acknowledge, 16 producers 4 consumers on one queue", 16, 4, 0),
		java("openwire-1x1-256B", "the same with 1 producer 1 consumer", 1, 1, 0),
		java("openwire-tx-256B", "the same with transactions of 100 at both ends", 1, 1, 100),
		{name: "stomp-256B", what: "persistent, receipts, client-individual, 1 publisher 1 consumer", protocol: stompProtocol, size: 256,
			publishers: 1, consumers: 1, persistent: true, steady: true, measure: throughput},
		{name: "stomp-idle", what: fmt.Sprintf("%d connections that say nothing", many), protocol: stompProtocol, many: many, measure: idle},
		{name: "stomp-idle-subscribed", what: "the same with a subscription each, to a topic of its own", protocol: stompProtocol, many: many, filters: many,
			measure: idle},
	}
}

// inDialects returns the builds as standalone nodes with the dialect activemq, and for STOMP also without it.
func (b *bench) inDialects(w work) (all []contender) {
	add := func(p peer.Peer) {
		all = append(all, contender{p.Name, func(s *site) (figures, error) { return b.measure(s, w, p) }})
	}
	for _, of := range b.builds {
		add(peer.TurnstoneSTOMP(of.name, of.program, "--dialect", "activemq"))
		if w.protocol == stompProtocol {
			add(peer.TurnstoneSTOMP(of.name+plainSuffix, of.program))
		}
	}
	return all
}

// javaThroughput is throughput with ActiveMQ's client. Its process checks the messages itself, and does not measure latencies.
func javaThroughput(s *site, w work) (f figures, err error) {
	dir, err := os.MkdirTemp("", "bench-java-")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
	ctx, cancel := context.WithTimeout(s.ctx, s.warmUp+s.length+javaTimeout)
	defer cancel()
	cmd := activemq.LoadCommand(ctx, dir, s.address, fmt.Sprintf("bench-%08x", s.nextRun()), w.publishers, w.consumers, w.size, window, w.transaction)
	var log bytes.Buffer
	cmd.Stderr = &log
	in, err := cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	out, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := cmd.Start(); err != nil {
		return nil, err
	}
	defer func() {
		if err = errors.Join(err, in.Close(), cmd.Wait()); err != nil {
			err = fmt.Errorf("run the Java client: %w\n%s", errors.Join(err, ctx.Err()), bytes.TrimSpace(log.Bytes()))
		}
	}()
	after := func(d time.Duration) (received uint64, used time.Duration, err error) {
		s.pause(d)
		if _, err = fmt.Fprintln(in); err == nil {
			_, err = fmt.Fscanln(out, &received, &used)
		}
		return received, used, err
	}
	if _, _, err := after(0); err != nil { // the warm-up begins when all are connected
		return nil, err
	}
	first, usedBefore, err := after(s.warmUp)
	if err != nil {
		return nil, err
	}
	span, err := s.begin(first)
	if err != nil {
		return nil, err
	}
	last, used, err := after(s.length)
	if err != nil {
		return nil, err
	}
	if f, err = span.end(last); err != nil {
		return nil, err
	}
	f[clientCPU] = (used - usedBefore).Seconds() / float64(last-first) * 1e6
	return f, nil
}

func (s *site) stomp() (*stomp.Client, error) {
	return stomp.Dial(s.address, s.user, s.password, s.vhost)
}

// connectSTOMP connects all clients to one queue, which the first subscription creates.
func (l *load) connectSTOMP(s *site) error {
	queue := "/queue/" + l.name(0)
	for range l.work.consumers {
		c, err := s.stomp()
		if err != nil {
			return err
		}
		l.newConsumer(c, c.Close, c.Receive).ack = c.Flush
		if err := c.Subscribe(queue, prefetch); err != nil {
			return err
		}
	}
	for range l.work.publishers {
		c, err := s.stomp()
		if err != nil {
			return err
		}
		p := l.newPublisher(c)
		p.confirms, p.confirm = wire.NewCredit(unconfirmed), c.Confirmed
		p.add = func(b []byte, number uint64) { c.Send(queue, b, number) }
	}
	return nil
}

// A stompHerd has nil for a client that did not connect.
type stompHerd []*stomp.Client

// gatherSTOMP connects a herd. Close must be called also when it fails.
func gatherSTOMP(s *site, w work, prefix string, count int) (stompHerd, error) {
	h := make(stompHerd, count)
	return h, sideBySide(workers, count, func(i int) (err error) {
		if h[i], err = s.stomp(); err != nil || i >= w.filters {
			return err
		}
		return h[i].Subscribe(fmt.Sprintf("/topic/%s.%d", prefix, i), prefetch)
	})
}

// Ping disconnects with a receipt, since STOMP has no request without an effect.
func (h stompHerd) Ping() error {
	return sideBySide(workers, len(h), func(i int) error { return h[i].Disconnect() })
}

func (h stompHerd) Close() {
	for _, c := range h {
		if c != nil {
			c.Close() //nolint:errcheck // nothing is under way
		}
	}
}
