package transaction

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"maps"
	"slices"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/shard/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/syncs"
)

// Recover ends the transactions that a crash left open: parts whose transaction was decided take effect, the others are
// rolled back. It is called when the shards take proposals, before clients are admitted. With peers a transaction may
// be running on another node, so Recover leaves them all to RunResolver.
func Recover(store *client.Store) error {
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

func list(shards []*client.Shard) []client.Transactions {
	all := make([]client.Transactions, len(shards))
	for i, s := range shards {
		all[i] = s.Transactions()
	}
	return all
}

const (
	// resolveInterval is the time between two rounds. While a transaction has just lost its node, it is hurriedInterval.
	resolveInterval = time.Second
	hurriedInterval = 100 * time.Millisecond
	hurryTimeout    = 5 * time.Second

	// forgetTimeout is for how long an abort is kept at least. No node decides a transaction that is so old.
	forgetTimeout = 2 * prepareTimeout
)

// RunResolver ends the transactions that the loss of a node left open, until the store stops. Every node runs it on its own
// replicas, and writes to the shards that it leads: the leader of a coordinator aborts a transaction whose node is lost or
// that stays undecided, and the leader of each part resolves it when the node's replica of the coordinator has the outcome.
// So shards need not ask across nodes. A decide needs the coordinator's own part, which is why an abort can be forgotten.
func RunResolver(store *client.Store) {
	r := resolver{store: store, shards: store.Shards()}
	for interval := resolveInterval; syncs.Sleep(interval, store.Done()); {
		interval = resolveInterval
		if r.round() {
			interval = hurriedInterval
		}
	}
}

type resolver struct {
	store  *client.Store
	shards []*client.Shard
	since  map[record.TransactionID]time.Time // when the transactions of the last round were first seen
}

// round waits for no write: one that fails is repeated by a later round, here or on the next leader. It leaves new transactions
// alone, since most end by themselves. It reports whether the next round is urgent.
func (r *resolver) round() (hurry bool) {
	all := list(r.shards)
	for i, t := range all {
		for id, coordinator := range t.Prepared {
			age, known := r.age(id)
			if known {
				r.advance(id, age, i, coordinator, all)
			}
			hurry = hurry || age < hurryTimeout && r.store.IsOrphaned(id)
		}
	}
	r.forgetAborts(all)
	r.forgetDecisions(all)
	r.remember(all)
	return hurry
}

// age returns for how long the rounds have seen a transaction; false if the last one has not.
func (r *resolver) age(id record.TransactionID) (time.Duration, bool) {
	if since, known := r.since[id]; known {
		return time.Since(since), true
	}
	return 0, false
}

func (r *resolver) remember(all []client.Transactions) {
	since, now := make(map[record.TransactionID]time.Time), time.Now()
	for _, t := range all {
		for _, ids := range []iter.Seq[record.TransactionID]{maps.Keys(t.Prepared), maps.Keys(t.Decided), maps.Keys(t.Aborted)} {
			for id := range ids {
				since[id] = cmp.Or(r.since[id], now)
			}
		}
	}
	r.since = since
}

// advance takes the next step for the part of a transaction in a shard.
func (r *resolver) advance(id record.TransactionID, age time.Duration, part, coordinator int, all []client.Transactions) {
	decided, aborted := all[coordinator].Decided[id], all[coordinator].Aborted[id]
	switch {
	case decided || aborted:
		if all[part].Current {
			r.shards[part].ResolveAbandoned(id, decided)
		}
	case all[coordinator].Current && (r.store.IsOrphaned(id) || age >= prepareTimeout):
		r.store.Logger().Info("aborting a transaction that stays undecided", "shard", part, "coordinator", coordinator)
		r.shards[coordinator].Abort(id)
	}
}

// forgetAborts removes old aborts of transactions without parts. A part that this node does not see yet is aborted again.
func (r *resolver) forgetAborts(all []client.Transactions) {
	for i, t := range all {
		for id := range t.Aborted {
			if age, _ := r.age(id); t.Current && age >= forgetTimeout && !hasParts(all, id) {
				r.shards[i].Forget(id)
			}
		}
	}
}

// forgetDecisions removes the decisions of transactions whose parts are all resolved. All parts were committed before the decision,
// so replicas that catch up after it was seen have each part, unless it is resolved.
func (r *resolver) forgetDecisions(all []client.Transactions) {
	coordinators := make(map[record.TransactionID]*client.Shard)
	for i, t := range all {
		for id := range t.Decided {
			if _, known := r.age(id); known && t.Current && !hasParts(all, id) {
				coordinators[id] = r.shards[i]
			}
		}
	}
	if len(coordinators) == 0 || !r.catchUp() {
		return
	}
	all = list(r.shards)
	for id, coordinator := range coordinators {
		if !hasParts(all, id) {
			coordinator.Forget(id)
		}
	}
}

// catchUp reports whether all replicas of the node have caught up with their leaders, within the time of a round.
func (r *resolver) catchUp() bool {
	ctx, cancel := context.WithTimeout(context.Background(), resolveInterval)
	defer cancel()
	return r.store.CatchUp(ctx, r.shards...) == nil
}

func hasParts(all []client.Transactions, id record.TransactionID) bool {
	return slices.ContainsFunc(all, func(t client.Transactions) bool {
		_, has := t.Prepared[id]
		return has
	})
}
