package main

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/test/bench/check"
)

func TestEveryRowRunsAtATinySize(t *testing.T) {
	program, clean, err := turnstone("")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(clean)
	g := &growth{bench: &bench{options: options{nodes: 1}, ctx: t.Context()}, program: program}
	if err := g.calibrate(300 * time.Millisecond); err != nil {
		t.Fatal(err)
	}
	for _, r := range growthRows() {
		t.Run(r.name, func(t *testing.T) {
			const usual, n = 2, 20
			err := g.withTrial(r.name, usual, n, func(trial *trial) error {
				c, err := trial.measure(r)
				if err == nil && (c.confirm == 0 || c.declare == 0 || c.payload > 0 && c.read == 0) {
					t.Errorf("the bystander made no requests, or the broker read no file for its payloads: %#v", c)
				}
				return err
			})
			if err != nil {
				t.Error(err)
			}
		})
	}
}

func TestGrowthTableMarksWhatExceedsABound(t *testing.T) {
	const ms, mb = time.Millisecond, 1 << 20
	table := newGrowthTable()
	for _, c := range []struct {
		name         string
		usual, large cost
	}{
		{"linear", cost{cpu: 100 * ms, memory: 10 * mb}, cost{cpu: 1500 * ms, memory: 100 * mb, read: 40, payload: 10, confirm: 100 * ms}},
		{"cheap", cost{cpu: ms}, cost{cpu: 40 * ms, memory: 16 * mb}},
		{"costly", cost{cpu: ms, memory: 10 * mb}, cost{cpu: 400 * ms, memory: 160 * mb, read: 50, payload: 10, confirm: 101 * ms, declare: 2000 * ms}},
	} {
		f := compareCosts(c.usual, c.large, 1)
		if withinBounds(f) == (c.name == "costly") {
			t.Errorf("%s: within the bounds: %v", c.name, withinBounds(f))
		}
		table.add(row{name: c.name, size: 2000, what: "things"}, f, nil)
	}
	table.add(row{name: "broken", size: 60, what: "things"}, nil, errors.New("refused"))
	const want = `| linear | 2,000 things | 0.10 | 1.50 | 15.0 | 10.0 | 100 | 10.0 | 4.00 | 100 | 0.00 |
| cheap | 2,000 things | 0.00 | 0.04 | 2.00 | 0.00 | 16.0 | 2.00 |  | 0.00 | 0.00 |
| costly | 2,000 things | 0.00 | 0.40 | **20.0** | 10.0 | 160 | **16.0** | **5.00** | **101** | **2000** |
| broken | 60 things | **failed** |  |  |  |  |  |  |  |  |
`
	if !strings.HasSuffix(table.text.String(), want) || len(table.failures) != 6 {
		t.Errorf("got\n%s%v\nwant six failures and\n%s", table.text.String(), table.failures, want)
	}
}

func TestOneLongStallReachesTheP99(t *testing.T) {
	var waits check.Histogram
	for range 400 {
		addWait(&waits, time.Millisecond)
	}
	addWait(&waits, time.Second)
	if p99 := waits.Quantile(0.99); p99 < 800*time.Millisecond {
		t.Errorf("the p99 is %v after a stall of one second in eleven", p99)
	}
}
