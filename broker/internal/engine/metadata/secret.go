package metadata

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/model/catalog"
)

// HadPlainSecrets is catalog.State.HadPlainSecrets.
func (s *Store) HadPlainSecrets() bool {
	s.mu.RLock()
	defer s.mu.RUnlock()
	return s.state.HadPlainSecrets()
}

// SealStored seals the secrets that were stored below feature.Fates, if this node leads and the level has risen.
func (s *Store) SealStored(ctx context.Context) error {
	return s.rewrite(ctx, (*catalog.Draft).SealStored)
}

// HoldLinks holds all links and rules. Only the leader can do that.
func (s *Store) HoldLinks(ctx context.Context) error {
	return s.rewrite(ctx, func(d *catalog.Draft) error {
		d.HoldLinks()
		return nil
	})
}

// rewrite commits the changes of a plan, again and again until it has none.
func (s *Store) rewrite(ctx context.Context, plan func(*catalog.Draft) error) (err error) {
	for more := true; more && err == nil; {
		more = false
		s.Exclusively(func() {
			var command []byte
			if command, err = s.planRewrite(plan); err == nil && command != nil {
				err = s.writer().commitCommand(ctx, commandEntry(command), command)
				more = true
			}
		})
	}
	return err
}

func (s *Store) planRewrite(plan func(*catalog.Draft) error) (command []byte, err error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	d := s.state.Draft(catalog.Passwords{})
	d.Allow(s.FeatureLevel())
	d.SealWith(s.o.Sealer)
	if err := plan(d); err != nil {
		return nil, err
	}
	return d.Command()
}
