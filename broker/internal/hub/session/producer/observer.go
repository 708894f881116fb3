package producer

import (
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard"
)

var _ shard.ProducerObserver = (*Registry)(nil)

// ProducerChanged takes over a producer of the log.
func (r *Registry) ProducerChanged(state *shard.Producer) { r.producerOf(state).startExpiry(false) }

// ProducerEnded removes a producer that the log has ended.
func (r *Registry) ProducerEnded(state *shard.Producer) {
	if p := r.lookup(state.Name()); p != nil && p.state == state {
		p.remove()
	}
}

// ProducerClaimed begins the expiry of a producer anew, unless a node serves it.
func (r *Registry) ProducerClaimed(claimName string) {
	if name, ok := strings.CutPrefix(claimName, shard.ProducerClaim); ok {
		if p := r.lookup(name); p != nil {
			p.startExpiry(true)
		}
	}
}
