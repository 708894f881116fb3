package auth

import (
	"context"
	"net/netip"
	"runtime"
	"time"

	"github.com/turnstone-mq/turnstone/internal/crash"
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

// A Turn is a peer's place at the Processors.
type Turn struct {
	processors *Processors
	address    netip.Addr
	overrun    *time.Timer // gives the place up for other addresses; nil for never
}

// maxReturnTime is how long other addresses wait for the turn of a Return. The client chooses its certificates, and so can make their
// verification take a hundred signatures.
const maxReturnTime = 3 * time.Millisecond

// Enter waits for a peer's turn, and fails with ErrBusy when ctx ends. The caller calls Leave before it waits for anything.
func (p *Processors) Enter(ctx context.Context, peer netip.Addr) (*Turn, error) {
	return p.enter(ctx, peer, newcomer)
}

// Return is Enter for a further step of the same handshake. It goes before new handshakes, so that in a crowd the work of the first step is
// not lost to a timeout.
func (p *Processors) Return(ctx context.Context, peer netip.Addr) (*Turn, error) {
	t, err := p.enter(ctx, peer, returner)
	if err == nil {
		t.overrun = crash.AfterFunc(maxReturnTime, func() { p.all.leave(struct{}{}) })
	}
	return t, err
}

func (p *Processors) enter(ctx context.Context, peer netip.Addr, as precedence) (*Turn, error) {
	runtime.Gosched() // wakes a thread for the free processor: none polls the network while the last poller's thread works
	address, room := HostOf(peer), max(1, runtime.GOMAXPROCS(0)-1)
	if !p.addresses.enterAs(ctx, address, room, nil, as) {
		return nil, errBusy(ctx)
	}
	if !p.all.enterAs(ctx, struct{}{}, room, nil, as) {
		p.addresses.leave(address)
		return nil, errBusy(ctx)
	}
	return &Turn{processors: p, address: address}, nil
}

// Leave ends the turn. It is called once.
func (t *Turn) Leave() {
	if t.overrun == nil || t.overrun.Stop() {
		t.processors.all.leave(struct{}{})
	}
	t.processors.addresses.leave(t.address)
}
