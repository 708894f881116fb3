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
	address, room := peerOf(peer), max(1, runtime.GOMAXPROCS(0)-1)
	if !p.addresses.enter(ctx, address, room, nil) {
		return errBusy(ctx)
	}
	if !p.all.enter(ctx, struct{}{}, room, nil) {
		p.addresses.leave(address)
		return errBusy(ctx)
	}
	return nil
}

// Leave ends a turn.
func (p *Processors) Leave(peer netip.Addr) {
	p.all.leave(struct{}{})
	p.addresses.leave(peerOf(peer))
}
