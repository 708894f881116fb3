package hub

import (
	"context"
	"errors"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
)

// Types of claims for endpoints.
type (
	Claim        = client.Claim
	ClaimOptions = client.ClaimOptions
)

// HasClaims is client.Store.HasClaims.
func (v *VirtualHost) HasClaims() bool { return v.hub.store.HasClaims() }

// HasLease reports whether the node can be sure of its claims now.
func (v *VirtualHost) HasLease() bool {
	_, err := v.hub.node.Outage()
	return err == nil
}

// IsOutage is client.Host.IsOutage. A login source without an answer is no outage of the node.
func (v *VirtualHost) IsOutage(err error) bool {
	return v.state.IsOutage(err) && !errors.Is(err, auth.ErrBusy)
}

// Claim is client.Host.Claim.
func (v *VirtualHost) Claim(ctx context.Context, name string, o ClaimOptions) (*Claim, error) {
	return v.state.Claim(ctx, name, o)
}

// IsClaimed reports whether a node holds a claim, or this node contends for it. It is false on a standalone node, and for a holder
// whose process has ended.
func (v *VirtualHost) IsClaimed(name string) bool {
	return v.HasClaims() && v.state.IsClaimLogged(name) && !v.state.IsClaimAbandoned(name)
}

// Holder is client.Host.Holder.
func (v *VirtualHost) Holder(name string) uint64 { return v.state.Holder(name) }
