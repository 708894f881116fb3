package transaction

import (
	"errors"
	"log/slog"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/feature"
	"github.com/turnstone-mq/turnstone/broker/record"
	"github.com/turnstone-mq/turnstone/broker/shard"
)

// Recover ends the transactions that a crash left open: parts whose transaction was decided take effect, the others are
// rolled back. It is called when the shards take proposals, before clients are admitted. With peers a transaction may
// be running on another node, so Recover leaves them all to RunResolver.
func Recover(store *shard.Store) error {
	if store.StartedWithPeers() {
		return nil
	}
	shards := store.Shards()
	all := list(shards)
	var outcomes []error
	for i, s := range shards {
		for id, coordinator := range all[i].Prepared {
			outcomes = append(outcomes, <-s.Resolve(id, all[coordinator].Decided[id]))
		}
	}
	if err := errors.Join(outcomes...); err != nil {
		return err
	}
	for i, s := range shards {
		for id := range all[i].Decided {
			s.Forget(id)
		}
		for id := range all[i].Aborted {
			s.Forget(id)
		}
	}
	if len(outcomes) > 0 {
		store.Logger().Info("transactions were finished that a crash had left open", "parts", len(outcomes))
	}
	return nil
}

func list(shards []*shard.Shard) []shard.Transactions {
	all := make([]shard.Transactions, len(shards))
	for i, s := range shards {
		all[i] = s.Transactions()
	}
	return all
}

const (
	resolveInterval = time.Second
	// abortAfter is how many intervals a transaction may stay undecided, forgetAfter how many it lasts at least when it is aborted.
	abortAfter  = 5
	forgetAfter = 30
)

// RunResolver ends the transactions that a change of leader left open, until the store stops. Every node runs it on its own
// replicas, and writes to the shards that it leads: the leader of a coordinator aborts a transaction that stays undecided,
// and the leader of each part resolves it when the node's replica of the coordinator has the outcome.
func RunResolver(store *shard.Store) {
	r := resolver{shards: store.Shards(), logger: store.Logger()}
	tick := time.NewTicker(resolveInterval)
	defer tick.Stop()
	for {
		select {
		case <-store.Done():
			return
		case <-tick.C:
		}
		if store.FeatureLevel() >= feature.Replication {
			r.round()
		}
	}
}

type resolver struct {
	shards []*shard.Shard
	logger *slog.Logger
	before []shard.Transactions         // of the last round
	ages   map[record.TransactionID]int // how many rounds in a row have seen a transaction
}

// round waits for no log: a request that fails is repeated by a later round, here or on the next leader.
func (r *resolver) round() {
	all, ages := list(r.shards), make(map[record.TransactionID]int)
	for i, t := range all {
		for id, coordinator := range t.Prepared {
			if ages[id] = r.ages[id] + 1; r.ages[id] > 0 { // most transactions end by themselves
				r.advance(id, i, coordinator, all)
			}
		}
	}
	r.forget(all, ages)
	r.before, r.ages = all, ages
}

// forget removes the outcomes of transactions that have no parts, and so no age, in this round. It adds the ages of aborts.
func (r *resolver) forget(all []shard.Transactions, ages map[record.TransactionID]int) {
	// A replica that is behind, or was asked before the decision, may lack a part of a decided transaction.
	complete := r.before != nil && !slices.ContainsFunc(all, func(t shard.Transactions) bool { return !t.Current })
	for i, t := range all {
		for id := range t.Decided {
			if complete && ages[id] == 0 && r.before[i].Decided[id] {
				r.shards[i].Forget(id)
			}
		}
		for id := range t.Aborted {
			if ages[id] == 0 && t.Current && r.ages[id] >= forgetAfter {
				r.shards[i].Forget(id)
			}
			ages[id] = r.ages[id] + 1
		}
	}
}

// advance takes the next step for the part of a transaction in a shard.
func (r *resolver) advance(id record.TransactionID, part, coordinator int, all []shard.Transactions) {
	decided, aborted := all[coordinator].Decided[id], all[coordinator].Aborted[id]
	switch {
	case decided || aborted:
		if all[part].Current {
			r.shards[part].ResolveAbandoned(id, decided)
		}
	case all[coordinator].Current && r.ages[id] >= abortAfter:
		r.logger.Info("aborting a transaction that stays undecided", "shard", part, "coordinator", coordinator)
		r.shards[coordinator].Abort(id)
	}
}
