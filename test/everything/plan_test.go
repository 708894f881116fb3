package everything

import (
	"fmt"
	"hash/fnv"
	"maps"
	"math/rand/v2"
	"slices"
	"testing"
)

// The settings and the flows by their names. The file of each adds it.
var (
	settings = map[string]func(*setup){}
	flows    = map[string]func(*flow){}
)

// A plan is what a seed has chosen.
type plan struct {
	seed            uint64
	nodes           int
	settings, flows []string
	variant         string                 // is chosen by each flow that has it, whatever the seed
	adjust          func(*setup)           // changes the setup last; it may be nil
	scripts         map[string]func(*flow) // run in place of the flows; nil for none
	// The disturbances while the flows publish, while their messages wait, and while they fetch them.
	underLoad, atRest, inRecovery disturbance
}

// randomFor returns a generator of its own for each part of a run, so that a new part leaves the choices of the others as they are.
func randomFor(seed uint64, part string) *rand.Rand {
	name := fnv.New64()
	name.Write([]byte(part))
	return rand.New(rand.NewPCG(seed, name.Sum64()))
}

func pick[T any](random *rand.Rand, from ...T) T { return from[random.IntN(len(from))] }

func sortedKeys[V any](m map[string]V) []string { return slices.Sorted(maps.Keys(m)) }

// newPlan gives even seeds three nodes. Two seeds of every four have all flows, so that a short run has each on both sizes.
func newPlan(seed uint64) *plan {
	p := &plan{seed: seed, nodes: 1}
	if seed%2 == 0 {
		p.nodes = 3
	}
	for _, name := range sortedKeys(settings) {
		if randomFor(seed, "has "+name).IntN(2) == 0 {
			p.settings = append(p.settings, name)
		}
	}
	for _, name := range sortedKeys(flows) {
		if seed%4 == 1 || seed%4 == 2 || randomFor(seed, "has "+name).IntN(3) > 0 {
			p.flows = append(p.flows, name)
		}
	}
	random := randomFor(seed, "disturbances")
	choose := func(most int) disturbance {
		return disturbance{kills: random.IntN(2) == 0, first: random.IntN(p.nodes), nodes: pick(random, 1, most)}
	}
	p.underLoad, p.atRest, p.inRecovery = choose(1), choose(p.nodes), choose(1)
	return p
}

// keepOnly replaces the chosen settings and flows.
func (p *plan) keepOnly(t *testing.T, names ...string) {
	p.settings, p.flows = nil, nil
	for _, name := range names {
		switch {
		case settings[name] != nil:
			p.settings = append(p.settings, name)
		case flows[name] != nil:
			p.flows = append(p.flows, name)
		default:
			t.Fatalf("%q is unknown: name settings of %v, or flows of %v", name, sortedKeys(settings), sortedKeys(flows))
		}
	}
}

func (p *plan) String() string {
	return fmt.Sprintf("%d nodes, the settings %v, the flows %v; %v under load, %v at rest, %v in the recovery",
		p.nodes, p.settings, p.flows, p.underLoad, p.atRest, p.inRecovery)
}
