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
func (s *Store) SealStored(ctx context.Context) (err error) {
	for more := true; more && err == nil; {
		more = false
		s.Exclusively(func() {
			var command []byte
			if command, err = s.planSealing(); err == nil && command != nil {
				err = s.writer().commitCommand(ctx, commandEntry(command), command)
				more = true
			}
		})
	}
	return err
}

func (s *Store) planSealing() (command []byte, err error) {
	s.mu.RLock()
	defer s.mu.RUnlock()
	d := s.state.Draft(catalog.Passwords{})
	d.Allow(s.FeatureLevel())
	d.SealWith(s.o.Sealer)
	if err := d.SealStored(); err != nil {
		return nil, err
	}
	return d.Command()
}
