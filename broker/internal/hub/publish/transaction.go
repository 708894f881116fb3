package publish

import "github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"

// Hold keeps the messages published since the last Submit or Hold for the next Commit, instead of handing them over.
// It fails when they are too many bytes; then nothing is kept.
func (p *Publisher) Hold() error {
	defer p.countMemory()
	p.count()
	p.picker.Done()
	if err := p.batch.AwaitBacklogsToHold(); err != nil {
		return err
	}
	return p.batch.Hold()
}

// HeldBytes returns how many bytes Hold keeps.
func (p *Publisher) HeldBytes() int64 { return p.batch.HeldBytes() }

// Rollback drops the messages that Hold kept.
func (p *Publisher) Rollback() { p.batch.Rollback() }

// Commit commits the messages that Hold kept together with settlements, and returns when that is durable and
// visible. If it fails, none of it happened, and deliveries that it would have settled may be back in their queues.
func (p *Publisher) Commit(settlements []client.Settlement) error {
	if err := p.Hold(); err != nil {
		return err
	}
	if err := p.batch.Commit(settlements); err != nil {
		return err
	}
	p.Wait()
	return nil
}
