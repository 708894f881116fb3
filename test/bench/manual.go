package main

import (
	_ "embed"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"text/template"
)

// The files that -manual writes, below the root of the repository. The README gets only what stands between the two marks.
const (
	manualPage   = "docs/reference/benchmarks.md"
	readme       = "README.md"
	readmeBegins = "<!-- bench begins -->\n"
	readmeEnds   = "<!-- bench ends -->\n"
)

//go:embed manual.tmpl
var manualTemplates string

// A manualWork is a work that the manual shows, with the rows of its table.
type manualWork struct {
	name  string
	peers []string
}

var (
	oursOnThree = threeNodes.of(ours)
	amqpPeers   = []string{ours, oursOnThree, "rabbitmq"}
	mqttPeers   = []string{ours, oursOnThree, "mosquitto", "nats"}
)

var manualWorks = []manualWork{
	{"amqp-transient-64B", amqpPeers},
	{"amqp-durable-256B", amqpPeers},
	{"amqp-quorum-256B", []string{ours, "rabbitmq"}},
	{"amqp-durable-64KB", amqpPeers},
	{"amqp-1000-per-s-durable", amqpPeers},
	{"amqp10-durable-64B", amqpPeers},
	{"mqtt-qos0-64B", mqttPeers},
	{"mqtt-qos1-64B", mqttPeers},
	{"mqtt-qos1-sessions-256B", mqttPeers},
	{"mqtt-fan-out-64B", mqttPeers},
	{"cluster-1-queue-256B", []string{ours, "rabbitmq", "nats"}},
	{"cluster-leader-killed", []string{ours}},
}

var peerTitles = map[string]string{
	ours:        "Turnstone",
	oursOnThree: "Turnstone, three nodes",
	"rabbitmq":  "RabbitMQ",
	"mosquitto": "Mosquitto",
	"nats":      "NATS",
}

// peersInManual returns the peers whose figures the manual shows for a work.
func peersInManual(work string) []string {
	for _, w := range manualWorks {
		if w.name == work {
			return w.peers
		}
	}
	return nil
}

// writeManual writes the page of benchmarks, and the figures in the README, below the root of the repository.
// It changes nothing unless the results are complete, so that the manual never mixes two runs.
func (r *results) writeManual(root string) error {
	if err := r.complete(); err != nil {
		return err
	}
	page, err := r.render("page")
	if err != nil {
		return err
	}
	headline, err := r.render("readme")
	if err != nil {
		return err
	}
	content, err := os.ReadFile(filepath.Join(root, readme))
	if err != nil {
		return err
	}
	before, rest, hasBeginning := strings.Cut(string(content), readmeBegins)
	_, after, hasEnd := strings.Cut(rest, readmeEnds)
	if !hasBeginning || !hasEnd {
		return fmt.Errorf("%s has no place for the figures: add the lines %q and %q", readme, readmeBegins, readmeEnds)
	}
	return errors.Join(
		os.WriteFile(filepath.Join(root, manualPage), []byte(page), 0o644),
		os.WriteFile(filepath.Join(root, readme), []byte(before+readmeBegins+headline+readmeEnds+after), 0o644),
	)
}

// complete returns an error for each peer of the manual that was not measured. Turnstone may fail in no round, and another broker
// not in all.
func (r *results) complete() error {
	var errs []error
	for _, w := range manualWorks {
		for _, peer := range w.peers {
			var rounds []figures
			if measured := r.byName[w.name]; measured != nil {
				rounds = measured.Peers[peer]
			}
			passed := slices.DeleteFunc(slices.Clone(rounds), func(f figures) bool { return f == nil })
			switch {
			case len(rounds) == 0:
				errs = append(errs, fmt.Errorf("the manual needs one complete run, and %s was not measured with %s", w.name, peer))
			case len(passed) == 0 || strings.HasPrefix(peer, ours) && len(passed) < len(rounds):
				errs = append(errs, fmt.Errorf("the manual needs one complete run, and %s failed with %s", w.name, peer))
			}
		}
	}
	return errors.Join(errs...)
}

func (r *results) description() string {
	rounds := 0
	for _, w := range r.Works {
		rounds = max(rounds, len(w.Peers[ours]))
	}
	return fmt.Sprintf("Measured on %s in %d rounds, on %s.\n", r.Date, rounds, r.Machine)
}

// render executes one of the templates of manual.tmpl.
func (r *results) render(name string) (string, error) {
	templates, err := template.New("manual").Funcs(template.FuncMap{
		"description": r.description,
		"table":       r.manualTable,
		"median": func(work, peer string, f figure) string {
			return median(r.byName[work].Peers[peer], f, readable)
		},
	}).Parse(manualTemplates)
	if err != nil {
		return "", err
	}
	var text strings.Builder
	err = templates.ExecuteTemplate(&text, name, nil)
	return text.String(), err
}

// manualTable returns a table with a row for each peer of a work: its medians, and the range of its rates.
func (r *results) manualTable(work string) string {
	others := []figure{cpu, p50, p99, peak}
	heading := []string{"broker", string(rate), "range"}
	for _, f := range others {
		heading = append(heading, string(f))
	}
	rows := [][]string{heading}
	for _, peer := range peersInManual(work) {
		rounds := r.byName[work].Peers[peer]
		rates := values(rounds, rate)
		row := []string{peerTitles[peer], median(rounds, rate, readable), readable(slices.Min(rates)) + "–" + readable(slices.Max(rates))}
		for _, f := range others {
			row = append(row, median(rounds, f, readable))
		}
		rows = append(rows, row)
	}
	return markdownTable(1, rows)
}

// readable is show with commas between thousands.
func readable(v float64) string {
	if v >= 1000 {
		return withCommas(int(math.Round(v)))
	}
	return show(v)
}
