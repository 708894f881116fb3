package claim

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/cluster/sequence"
	"github.com/turnstone-mq/turnstone/broker/internal/engine/record"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// instantLog applies each record at once.
type instantLog struct{ table Table }

func (l *instantLog) Table() *Table                         { return &l.table }
func (l *instantLog) Release(_ *Claim, rec *record.Release) { l.table.Release(rec) }
func (*instantLog) Away(uint64) bool                        { return false }

func (l *instantLog) Claim(_ context.Context, _ *Claim, records ...record.Record) error {
	rec := records[0].(*record.Claim)
	l.table.Claim(rec)
	return nil
}

var name = record.ClaimName{VirtualHost: "/", Name: "c"}

// members returns the keepers of members 1 and 2, by their numbers.
func members() *[3]*Keeper {
	all := new([3]*Keeper)
	for member := uint64(1); member < 3; member++ {
		all[member] = NewKeeper(member, func(to uint64, data []byte) { all[to].Receive(data) }, nil)
		all[member].SetLease(10*member, 10*member)
	}
	return all
}

func TestHolderThatDoesNotYield(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		log, keepers, asked := new(instantLog), members(), 0
		if _, err := keepers[1].Acquire(t.Context(), log, name, Options{Yield: func(bool) { asked++ }}); err != nil {
			t.Fatal(err)
		}
		for _, k := range keepers[1:] {
			if _, err := k.Acquire(t.Context(), log, name, Options{Try: true}); !errors.Is(err, ErrHeld) || asked > 0 {
				t.Errorf("a try: %v, asked %d times", err, asked)
			}
		}
		for _, k := range keepers[1:] {
			ctx, cancel := context.WithTimeout(t.Context(), time.Second)
			defer cancel()
			before := asked
			if _, err := k.Acquire(ctx, log, name, Options{}); errcode.CodeOf(err) != errcode.Unavailable || asked == before || log.table.Holder(name).Member != 1 {
				t.Errorf("%v, asked %d times, holder %+v", err, asked-before, log.table.Holder(name))
			}
		}
	})
}

// TestLostClaimDisturbsNoSuccessor: neither its release nor a late question about it.
func TestLostClaimDisturbsNoSuccessor(t *testing.T) {
	log, keepers := new(instantLog), members()
	var asked []bool
	o := Options{Yield: func(lost bool) { asked = append(asked, lost) }}
	first, _ := keepers[1].Acquire(t.Context(), log, name, o)
	question := record.Append(nil, &record.Release{Claim: first.record})
	if freed := log.table.Fence(sequence.Fence{Member: 1, Lease: 10}); len(freed) != 1 {
		t.Fatalf("the fence has freed %v", freed)
	}
	second, _ := keepers[2].Acquire(t.Context(), log, name, o)
	keepers[1].SetLease(0, 0)
	keepers[1].SetLease(30, 30)
	first.Release()
	if len(asked) != 1 || !asked[0] || first.Err() == nil || second.Err() != nil || log.table.Holder(name).Member != 2 {
		t.Fatalf("asked %v, errors %v and %v, holder %+v", asked, first.Err(), second.Err(), log.table.Holder(name))
	}
	second.Release()
	if _, err := keepers[1].Acquire(t.Context(), log, name, o); err != nil {
		t.Fatal(err)
	}
	for n := range len(question) + 1 {
		keepers[1].Receive(question[:n])
	}
	if len(asked) != 1 {
		t.Errorf("asked %v", asked)
	}
}
