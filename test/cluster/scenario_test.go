package main

import (
	"maps"
	"slices"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/internal/testkit/seed"
	"github.com/turnstone-mq/turnstone/test/cluster/network"
	"github.com/turnstone-mq/turnstone/test/kit/loopback"
)

func TestScenariosAndInjectedBugs(t *testing.T) {
	if err := network.Check(); err != nil {
		t.Skip(err)
	}
	binary := loopback.Program(t, "faults")
	raisePriority(t.Output())
	run := func(name string, f func(*testing.T, plan) error) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if err := f(t, plan{seed: seed.Logged(t), size: 3, binary: binary, output: t.Output()}); err != nil {
				t.Error(err)
			}
		})
	}
	for _, name := range slices.Sorted(maps.Keys(scenarios)) {
		run(name, func(t *testing.T, p plan) error { return runScenario(t.Context(), p, name) })
	}
	for name := range injectedBugs {
		run(name, func(t *testing.T, p plan) error { return runInjectedBug(t.Context(), p, name, 5*time.Minute) })
	}
}
