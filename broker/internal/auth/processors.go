package auth

import (
	"context"
	"net/netip"
	"runtime"
)

// Processors bound the public-key cryptography that peers cause before their login: TLS handshakes and the signatures of tokens. One
// processor stays free of it, and addresses take turns. The zero value is ready for use.
//
// The runtime serves runnable goroutines in their order. Behind thousands of handshakes, each step of a message or of a lease would wait
// for seconds, and most handshakes would end only after their timeout.
type Processors struct {
	addresses gates[netip.Addr]
	all       gates[struct{}]
}

// Processors returns the broker's Processors.
func (a *Authority) Processors() *Processors { return &a.verifier.processors }

// Enter waits for a peer's turn, and fails with ErrBusy when ctx ends. The caller calls Leave before it waits for anything.
func (p *Processors) Enter(ctx context.Context, peer netip.Addr) error {
	return p.enter(ctx, peer, newcomer)
}

// Return is Enter for a further step of the same handshake. It goes before new handshakes, so that in a crowd the work of the first step is
// not lost to a timeout. A caller uses it only a few times for each Enter.
func (p *Processors) Return(ctx context.Context, peer netip.Addr) error {
	return p.enter(ctx, peer, returner)
}

func (p *Processors) enter(ctx context.Context, peer netip.Addr, as precedence) error {
	runtime.Gosched() // wakes a thread for the free processor: none polls the network while the last poller's thread works
	address, room := HostOf(peer), max(1, runtime.GOMAXPROCS(0)-1)
	if !p.addresses.enterAs(ctx, address, room, nil, as) {
		return errBusy(ctx)
	}
	if !p.all.enterAs(ctx, struct{}{}, room, nil, as) {
		p.addresses.leave(address)
		return errBusy(ctx)
	}
	return nil
}

// Leave ends a turn.
func (p *Processors) Leave(peer netip.Addr) {
	p.all.leave(struct{}{})
	p.addresses.leave(HostOf(peer))
}
