//go:build faults || invariants

package pool

const poisons = true
