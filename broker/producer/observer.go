package producer

import "github.com/turnstone-mq/turnstone/broker/shard"

var _ shard.ProducerObserver = (*Registry)(nil)

// ProducerChanged takes over a producer of another leader.
func (r *Registry) ProducerChanged(state *shard.Producer) { r.producerOf(state) }

// ProducerEnded removes a producer that the log has ended.
func (r *Registry) ProducerEnded(state *shard.Producer) {
	r.mu.RLock()
	p := r.producers[state.Name()]
	r.mu.RUnlock()
	if p != nil && p.state == state {
		p.remove()
	}
}

// ProducerLed starts the expiry of a producer on a new leader, and stops it on a deposed one.
func (r *Registry) ProducerLed(state *shard.Producer, leads bool) {
	if p := r.producerOf(state); leads {
		p.startExpiry()
	} else {
		p.stopExpiry()
	}
}
