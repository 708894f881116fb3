package main

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// copyOfManual returns the path and the text of a copy of the page of benchmarks.
func copyOfManual(t *testing.T) (file, text string) {
	t.Helper()
	content := testfile.Read(t, "../../docs/reference/benchmarks.md")
	file = filepath.Join(t.TempDir(), "benchmarks.md")
	if err := os.WriteFile(file, content, 0o644); err != nil {
		t.Fatal(err)
	}
	return file, string(content)
}

func resultsOfAllWorks() *results {
	r := newResults()
	r.Machine, r.Date = "two cores", "2027-01-02"
	for _, w := range works(scale{}) {
		for _, messages := range []float64{30_000, 10_000, 20_000} {
			r.add(w, ours, figures{rate: messages, cpu: 2})
			r.add(w, "rabbitmq", figures{rate: 5000, cpu: 50})
			r.add(w, threeNodes.of(ours), figures{rate: messages / 2})
		}
	}
	return r
}

func TestManualGetsTheTablesOfARun(t *testing.T) {
	file, _ := copyOfManual(t)
	stored := filepath.Join(t.TempDir(), "run.json")
	if err := resultsOfAllWorks().writeJSON(stored); err != nil {
		t.Fatal(err)
	}
	if err := run(t.Context(), options{peers: allPeers, modes: allModes, from: stored, manual: file}); err != nil {
		t.Fatal(err)
	}
	page := testfile.Read(t, file)
	for _, want := range []string{
		"\nMeasured on 2027-01-02 in 3 rounds, on two cores.\n",
		"\n| amqp-durable-256B | 20,000 | 4.00 (2.00 to 6.00) | 2.00 | 1/25.0 |",
		"\n| amqp10-durable-64B | CPU s per million | 2.00 | 50.0 | 1/25.0 (1/25.0 to 1/25.0) |\n",
		"\n| mqtt-qos1-64B | messages/s | 20,000 |  |  | 10,000 | 0.50 (0.50 to 0.50) |\n",
		"\n## Reproducing the figures\n",
	} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the page lacks %q", want)
		}
	}
}

func TestRunBesideActiveMQChangesOnlyItsOwnTables(t *testing.T) {
	file, before := copyOfManual(t)
	r, stored := newResults(), filepath.Join(t.TempDir(), "run.json")
	for _, w := range activeMQWorks(scale{}) {
		r.add(w, ours, figures{cpu: 30})
		r.add(w, activeMQPeer, figures{cpu: 100})
	}
	if err := errors.Join(r.writeJSON(stored), writeManualFrom(stored, file)); err != nil {
		t.Fatal(err)
	}
	page := testfile.Read(t, file)
	begins, _ := sectionMarks("activemq")
	others, _, _ := strings.Cut(before, begins)
	for _, want := range []string{others, "| activemq | ≤ 0.2 | **0.300** |", "\n| openwire-tx-256B | CPU s per million | 30.0 | 100 | 1/3.33 |\n"} {
		if !strings.Contains(string(page), want) {
			t.Errorf("the page lacks %.80q", want)
		}
	}
}

func TestManualRefusesAnIncompleteRun(t *testing.T) {
	for want, damage := range map[string]func(*results){
		"mqtt-qos0-64B was not measured":      func(r *results) { r.Works = r.Works[1:] },
		"mqtt-qos0-64B failed with mosquitto": func(r *results) { r.Works[0].Peers["mosquitto"] = []figures{nil, nil} },
	} {
		file, before := copyOfManual(t)
		r := resultsOfAllWorks()
		damage(r)
		if err := r.writeManual(file); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
		if after, err := os.ReadFile(file); err != nil || string(after) != before {
			t.Errorf("%s: the page changed: %v", want, err)
		}
	}
}

func TestManualShowsEveryWork(t *testing.T) {
	for _, w := range works(scale{}) {
		if !inManual(w.name, ours) && !w.links && !w.rules { // links and rules have runs and tables of their own
			t.Errorf("no table has %s", w.name)
		}
	}
}

func TestManualRefusesARunWithoutSomePeers(t *testing.T) {
	if err := run(t.Context(), options{peers: ours, manual: "page.md"}); err == nil || !strings.Contains(err.Error(), "-peers") {
		t.Errorf("the error is %v, want one that names -peers", err)
	}
}
