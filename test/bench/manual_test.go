package main

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/internal/testkit/testfile"
)

// copyOfManual returns the root of a repository that has only the files that -manual writes.
func copyOfManual(t *testing.T) string {
	t.Helper()
	root := t.TempDir()
	if err := os.MkdirAll(filepath.Join(root, filepath.Dir(manualPage)), 0o755); err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{manualPage, readme} {
		if err := os.WriteFile(filepath.Join(root, name), testfile.Read(t, "../../"+name), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return root
}

func resultsForManual() *results {
	r := newResults()
	r.Machine, r.Date = "two cores", "2027-01-02"
	for _, w := range works(scale{}) {
		for _, peer := range peersInManual(w.name) {
			for _, messages := range []float64{30_000, 10_000, 20_000} {
				if peer == "rabbitmq" {
					messages /= 4
				}
				r.add(w, peer, figures{rate: messages, cpu: 2, p50: 0.5, p99: 12, peak: 100})
			}
		}
	}
	return r
}

func TestManualGetsTheFiguresOfARun(t *testing.T) {
	root := copyOfManual(t)
	stored := filepath.Join(t.TempDir(), "run.json")
	if err := resultsForManual().writeJSON(stored); err != nil {
		t.Fatal(err)
	}
	if err := run(t.Context(), options{peers: allPeers, modes: allModes, from: stored, manual: root}); err != nil {
		t.Fatal(err)
	}
	for name, wanted := range map[string][]string{
		manualPage: {
			"\nMeasured on 2027-01-02 in 3 rounds, on two cores.\n",
			"\n| Turnstone, three nodes | 20,000 | 10,000–30,000 | 2.00 | 0.50 | 12.0 | 100 |\n",
			"\n| RabbitMQ | 5,000 | 2,500–7,500 | 2.00 | 0.50 | 12.0 | 100 |\n",
		},
		readme: {"# Turnstone\n", "| 20,000 | RabbitMQ: 5,000 |\n" + readmeEnds, "\n## Limits\n"},
	} {
		text := string(testfile.Read(t, filepath.Join(root, name)))
		for _, want := range wanted {
			if !strings.Contains(text, want) {
				t.Errorf("%s lacks %q", name, want)
			}
		}
	}
}

func TestManualRefusesAnIncompleteRun(t *testing.T) {
	for want, damage := range map[string]func(peers map[string][]figures){
		"mqtt-qos0-64B was not measured with nats": func(peers map[string][]figures) { delete(peers, "nats") },
		"mqtt-qos0-64B failed with mosquitto":      func(peers map[string][]figures) { peers["mosquitto"] = []figures{nil, nil} },
		"mqtt-qos0-64B failed with turnstone":      func(peers map[string][]figures) { peers[ours][1] = nil },
	} {
		root := copyOfManual(t)
		r := resultsForManual()
		damage(r.byName["mqtt-qos0-64B"].Peers)
		if err := r.writeManual(root); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want %s", err, want)
		}
		if !slices.Equal(testfile.Read(t, filepath.Join(root, manualPage)), testfile.Read(t, "../../"+manualPage)) {
			t.Errorf("%s: the page changed", want)
		}
	}
}

func TestManualShowsEveryWorkThatItMeasures(t *testing.T) {
	for _, w := range manualWorks {
		if !strings.Contains(manualTemplates, `"`+w.name+`"`) {
			t.Errorf("manual.tmpl lacks %s", w.name)
		}
	}
}

func TestManualRefusesARunWithoutSomePeers(t *testing.T) {
	if err := run(t.Context(), options{peers: ours, manual: "."}); err == nil || !strings.Contains(err.Error(), "-peers") {
		t.Errorf("the error is %v, want one that names -peers", err)
	}
}
