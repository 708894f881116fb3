//go:build !faults && !invariants

package shard

import (
	"github.com/turnstone-mq/turnstone/broker/internal/engine/checkpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/raftgroup"
)

// A selfCheck does nothing in a release; see package check.
type selfCheck struct{}

func (selfCheck) Applied(raftgroup.Entry)          {}
func (selfCheck) Captured()                        {}
func (selfCheck) Compare()                         {}
func (*Shard) beginCheck(func() *checkpoint.State) {}
