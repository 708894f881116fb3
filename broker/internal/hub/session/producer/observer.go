package producer

import (
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/state"
)

var _ client.ProducerObserver = (*Registry)(nil)

// ProducerChanged takes over a producer of the log.
func (r *Registry) ProducerChanged(saved *state.Producer) { r.producerOf(saved).startExpiry(false) }

// ProducerEnded removes a producer that the log has ended.
func (r *Registry) ProducerEnded(saved *state.Producer) {
	if p := r.lookup(saved.Name()); p != nil && p.state.Producer == saved {
		p.remove()
	}
}

// ProducerClaimed begins the expiry of a producer anew, unless a node serves it.
func (r *Registry) ProducerClaimed(claimName string) {
	if name, ok := strings.CutPrefix(claimName, state.ProducerClaim); ok {
		if p := r.lookup(name); p != nil {
			p.startExpiry(true)
		}
	}
}

// ProducerOf returns the state of the producer with a name; nil if there is none.
func (r *Registry) ProducerOf(name string) *state.Producer {
	if p := r.lookup(name); p != nil {
		return p.state.Producer
	}
	return nil
}
