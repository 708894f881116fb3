package server

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/replication"
	"github.com/turnstone-mq/turnstone/broker/internal/cluster/transport"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// peers is the transport to the other members. It notes the messages that reveal a misplaced node, to explain them to the operator.
type peers struct {
	*transport.Transport
	name, address string
	logger        *slog.Logger

	mu            sync.Mutex
	cluster       string                                  // the node's own; empty until its data directory is open
	stranger      sighting[stranger]                      // the latest heartbeat of another cluster
	strangerSince time.Time                               // since when such heartbeats come
	refusals      map[string]sighting[replication.Reason] // by the address of the node that refuses this one
}

// A stranger is a member of another cluster, which expects a member at this node's address.
type stranger struct{ cluster, address string }

// A sighting is an observation that counts for sightingTimeout. Heartbeats renew it while its cause lasts.
type sighting[T any] struct {
	what T
	at   time.Time
}

const (
	sightingTimeout = 3 * time.Second
	maxRefusals     = 16
)

func (s sighting[T]) current() bool { return time.Since(s.at) < sightingTimeout }

// CreatePeerCertificates writes the files of cluster.certificates, and the key of their authority, to a directory.
func CreatePeerCertificates(dir string) error { return transport.CreateCertificates(dir) }

// listenPeers opens the peer listener, if the node has one.
func (s *Server) listenPeers(ctx context.Context) error {
	c := s.options.Config
	if c.PeerListener() == "" {
		return nil
	}
	name, err := c.Cluster.NodeName()
	if err != nil {
		return err
	}
	l, err := new(net.ListenConfig).Listen(ctx, "tcp", c.PeerListener())
	if err != nil {
		return fmt.Errorf("listen on %s://%s: %w", config.PeerScheme, c.PeerListener(), err)
	}
	address := cmp.Or(c.Cluster.Address, withPortOf(c.PeerListener(), l))
	t, err := transport.New(transport.Options{
		Listener: l, Address: address, Certificates: c.Cluster.Certificates, SegmentBytes: c.Storage.SegmentBytes, Version: s.options.Version, Logger: s.logger,
	})
	if err != nil {
		l.Close() //nolint:errcheck // it has accepted nothing
		return fmt.Errorf("cluster.certificates (--peer-certs): %w", err)
	}
	s.bound = append(s.bound, client.Listener{Scheme: config.PeerScheme, Address: l.Addr().String()})
	s.peers = &peers{Transport: t, name: name, address: address, logger: s.logger, refusals: map[string]sighting[replication.Reason]{}}
	s.onStop(t.Close)
	return nil
}

// withPortOf returns a configured address with the port that its listener got. A host name stays one.
func withPortOf(configured string, l net.Listener) string {
	host, _, _ := net.SplitHostPort(configured)
	_, port, _ := net.SplitHostPort(l.Addr().String())
	return net.JoinHostPort(host, port)
}

// Listen is that of the transport.
func (p *peers) Listen(receive func(replication.Message), lost func(address string)) (stop func()) {
	return p.Transport.Listen(func(m replication.Message) {
		switch {
		case m.Heartbeat != nil && m.Heartbeat.Report != nil:
			p.noteHeartbeat(m.Heartbeat)
		case m.Refusal != nil:
			p.noteRefusal(m.Refusal)
		}
		receive(m)
	}, lost)
}

func (p *peers) setCluster(id string) {
	p.mu.Lock()
	defer p.mu.Unlock()
	p.cluster = id
}

func (p *peers) noteHeartbeat(h *replication.Heartbeat) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.cluster == "" || h.Cluster == p.cluster {
		return
	}
	if !p.stranger.current() {
		p.strangerSince = time.Now()
		p.logger.Error("a member of another cluster expects a member at this address: stop that node, correct its members, or start this one with --join and an empty data directory",
			"peer", h.Address, "peerCluster", h.Cluster, "cluster", p.cluster)
	}
	p.stranger = sighting[stranger]{stranger{h.Cluster, h.Address}, time.Now()}
}

func (p *peers) noteRefusal(r *replication.Refusal) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if _, known := p.refusals[r.By]; !known && len(p.refusals) == maxRefusals {
		clear(p.refusals)
	}
	p.refusals[r.By] = sighting[replication.Reason]{r.Reason, time.Now()}
}

// currentStranger returns the member of another cluster that sends heartbeats to this node, and since when; the zero time for none.
func (p *peers) currentStranger() (other stranger, since time.Time) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if !p.stranger.current() {
		return other, since
	}
	return p.stranger.what, p.strangerSince
}

// reach returns why the node at an address cannot be a peer; nil if no reason is known.
func (p *peers) reach(address string) error {
	if state := p.State(address); !state.Connected && state.Err != nil {
		return fmt.Errorf("cannot connect: %w", state.Err)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	if r := p.refusals[address]; r.current() && r.what == replication.OtherCluster {
		return errors.New("it belongs to another cluster: correct the address, or start the node with --join and an empty data directory")
	}
	return nil
}

// awaitStranger listens for a while, and returns a member of a cluster that has sent a heartbeat.
func (p *peers) awaitStranger(ctx context.Context, timeout time.Duration) (stranger, bool) {
	heard := make(chan stranger, 1)
	defer p.Transport.Listen(func(m replication.Message) {
		if h := m.Heartbeat; h != nil && h.Report != nil {
			syncs.Offer(heard, stranger{h.Cluster, h.Address}) // one is enough
		}
	}, func(string) {})()
	select {
	case s := <-heard:
		return s, true
	case <-time.After(timeout):
	case <-ctx.Done():
	}
	return stranger{}, false
}
