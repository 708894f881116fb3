//go:build faults || invariants

package shard

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/check"
)

type selfCheck = *check.Check

// beginCheck starts the check with a state that equals the shard's, if the logger asks for it.
func (s *Shard) beginCheck(initial func() *checkpoint.State) {
	if s.store.Logger().Enabled(context.Background(), check.Level) {
		s.KeepEntries()
		s.check = check.New(s, s.Replica, initial(), s.store.Logger())
	}
}
