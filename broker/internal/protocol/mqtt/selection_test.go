package mqtt

import (
	"strconv"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
)

func TestSelectionCountsItsSpellingsAndTopics(t *testing.T) {
	const limit = 64 << 10
	account := budget.New(func() int64 { return limit }).Open(budget.Connections, "ann")
	s := &selection{account: account}
	o := &outgoing{selection: s}
	long := strings.Repeat("x", maxSpellingBytes)
	var filters []string
	for i := range maxSpellings {
		g := grantedSubscription{spelling: spelling{text: long}}
		g.Filter = strconv.Itoa(i)
		filters = append(filters, g.Filter)
		s.put(selective{whole: g.Filter, filter: g.Filter})
		o.spell([]grantedSubscription{g, g})
	}
	spelt := account.Used()
	if held := int64(len(s.spellings) * len(long)); held == 0 || spelt < held || spelt > limit/2 {
		t.Errorf("%d spellings count as %d bytes", len(s.spellings), spelt)
	}
	o.leave(filters[1:])
	for i := range maxKnown - 1 {
		s.find(selectionKey{topic: long + strconv.Itoa(i)})
	}
	if held := int64(len(s.known) * len(long)); held == 0 || account.Used() < held || account.Used() > limit/2 {
		t.Errorf("%d topics count as %d bytes", len(s.known), account.Used())
	}
	o.leave(filters)
	if account.Used() != 0 {
		t.Errorf("%d bytes are left", account.Used())
	}
}
