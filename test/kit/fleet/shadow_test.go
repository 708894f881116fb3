package fleet

import (
	"fmt"
	"strings"
	"testing"
)

func TestLedgerFindsWrongShadows(t *testing.T) {
	accept := func(l *Ledger, number, version int) {
		if err := l.change(update{"a", number}, func() (document, error) { return document{Version: version}, nil }); err != nil {
			t.Fatal(err)
		}
	}
	notify := func(l *Ledger, number, version int) {
		if err := l.observe(fmt.Appendf(nil, `{"version":%d,"state":{"reported":{"a":%d}}}`, version, number)); err != nil {
			t.Fatal(err)
		}
	}
	read := func(l *Ledger, number, version int) {
		d := document{Version: version}
		d.State.Reported = map[string]int{"a": number}
		if err := l.read(func() (document, error) { return d, nil }); err != nil {
			t.Fatal(err)
		}
	}
	for want, play := range map[string]func(*Ledger){
		"":                             func(l *Ledger) { accept(l, 3, 2); notify(l, 1, 1); notify(l, 3, 2); notify(l, 2, 3); read(l, 2, 3) },
		"goes back: update":            func(l *Ledger) { accept(l, 2, 1) },
		"goes back: a read":            func(l *Ledger) { accept(l, 2, 2); read(l, 1, 1) },
		"update is lost":               func(l *Ledger) { accept(l, 2, 2); notify(l, 3, 2) },
		"effect twice":                 func(l *Ledger) { notify(l, 1, 2) },
		"gets version 3":               func(l *Ledger) { notify(l, 3, 3) },
		"version 2 of the shadow late": func(l *Ledger) { notify(l, 3, 3); notify(l, 2, 2) },
		"gets nothing after":           func(l *Ledger) { accept(l, 2, 2) },
		"was read as map[a:1]":         func(l *Ledger) { notify(l, 2, 2); read(l, 1, 2) },
	} {
		var faults []string
		l, err := NewLedger(Options{OnFault: func(text string) { faults = append(faults, text) }})
		if err != nil {
			t.Fatal(err)
		}
		accept(l, 1, 1)
		notify(l, 1, 1)
		play(l)
		l.compareReads()
		if got := strings.Join(faults, "\n"); !strings.Contains(got, want) || want == "" && got != "" {
			t.Errorf("the faults are %q, want %q", got, want)
		}
	}
}
