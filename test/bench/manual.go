package main

import (
	"errors"
	"fmt"
	"math"
	"os"
	"regexp"
	"slices"
	"strings"
)

// A manualTable is a table of the manual's page of benchmarks. It stands between the lines that sectionMarks returns.
type manualTable struct {
	name    string
	works   string   // a regular expression
	peers   []string // that it compares Turnstone with
	figures []figure
	wide    bool // a row for each work, in place of a row for each figure of a work
	inverse bool // the ratios of a table that is not wide are the peer's figure divided by Turnstone's
}

var manualTables = []manualTable{
	{name: "amqp-rates", works: `^amqp-(transient|durable|quorum|50|topic|1000)`, peers: []string{"rabbitmq"}, wide: true,
		figures: []figure{rate, cpu, p50, p99, peak}},
	{name: "amqp-objects", works: `^amqp-(declare|backlog)`, peers: []string{"rabbitmq"},
		figures: []figure{declared, filled, drained, cpu, fillCPU, drainCPU, perQueue, peak, restarted}},
	{name: "mqtt-rates", works: `^mqtt-(qos|fan|filters|share|2000)`, peers: []string{"mosquitto", "nats", floorPeer}, wide: true,
		figures: []figure{rate, cpu}},
	{name: "mqtt-latencies", works: `^mqtt-(qos|fan|filters|share|2000)`, peers: []string{"mosquitto"}, wide: true,
		figures: []figure{p50, p99, clientCPU}},
	{name: "mqtt-offline", works: `^mqtt-offline`, peers: []string{"mosquitto", "nats"}, figures: []figure{filled, drained}},
	{name: "amqp10", works: `^amqp10-`, peers: []string{"rabbitmq"},
		figures: []figure{rate, examined, connected, cpu, examinedCPU, clientCPU, p50, p99, perConnection}},
	{name: "modes", works: `^(mqtt-qos[12]-64B|mqtt-qos1-2000|amqp-transient-64B|amqp-durable-256B|.*-churn)`, inverse: true,
		peers: []string{oneMember.of(ours), threeNodes.of(ours)}, figures: []figure{rate, cycles, p50, peak}},
	{name: "limits", works: `^(mqtt-qos1-(64B|sessions)|amqp-durable-64KB)`, inverse: true,
		peers: []string{floorPeer, threeNodes.of(floorPeer), diskPeer}, figures: []figure{rate, cpu}},
	{name: "cluster-rates", works: `^cluster-(1|mqtt)`, peers: []string{"rabbitmq", "nats"}, wide: true, figures: []figure{rate, cpu, p99}},
	{name: "cluster-leader", works: `^cluster-(at-leader|leader)`, figures: []figure{followerCPU, medianPause, longestPause}},
	{name: "cluster-memory", works: `^cluster-memory`, peers: []string{"single"},
		figures: []figure{filled, drained, leaderPeak, firstFollowerPeak, secondFollowerPeak}},
	{name: "scale", works: `^mqtt-(idle|subscriptions|retained)`,
		figures: []figure{connections, connected, subscribes, unsubscribes, stored, replayed, p50, p99, perConnection, perSubscription, perRetained}},
}

// activeMQTables are the tables of a run with -activemq.
var activeMQTables = []manualTable{
	{name: "openwire", works: `^openwire-`, peers: []string{activeMQPeer}, figures: []figure{rate, cpu, peak, clientCPU}},
	{name: "stomp", works: `^stomp-256B`, peers: []string{ours + plainSuffix, activeMQPeer, "rabbitmq"}, figures: []figure{rate, cpu, p50, p99, peak}},
	{name: "stomp-idle", works: `^stomp-idle`, peers: []string{ours + plainSuffix}, figures: []figure{connections, connected, perConnection}},
}

// peerTitles are the names of the peers in the manual.
var peerTitles = map[string]string{
	"rabbitmq": "RabbitMQ", "mosquitto": "Mosquitto", "nats": "NATS", floorPeer: "floor", "single": "one node",
	oneMember.of(ours): "cluster of one", threeNodes.of(ours): "three nodes",
	threeNodes.of(floorPeer): "three floors", diskPeer: "disk",
	activeMQPeer: "ActiveMQ", ours + plainSuffix: "without the dialect",
}

func (t manualTable) has(work string) bool { return regexp.MustCompile(t.works).MatchString(work) }

// inManual reports whether a table of the manual shows a peer's figures for a work.
func inManual(work, peer string) bool {
	return slices.ContainsFunc(slices.Concat(manualTables, activeMQTables), func(t manualTable) bool {
		return t.has(work) && (peer == ours || slices.Contains(t.peers, peer))
	})
}

// writeManual replaces the tables in a page, and the sentence that says when and where they were measured.
// It changes nothing unless the results have all works, so that the page never mixes two runs. A run with -activemq has its own works
// and tables, and its targets follow its sentence.
func (r *results) writeManual(file string) error {
	all, tables, section, text := works(scale{}), manualTables, "run", r.description()
	if own := activeMQWorks(scale{}); slices.ContainsFunc(own, func(w work) bool { return r.byName[w.name] != nil }) {
		verdicts, _ := r.judgeTargets() // the table marks the misses
		all, tables, section, text = own, activeMQTables, "activemq", text+"\n"+verdicts
	}
	if err := r.complete(all); err != nil {
		return err
	}
	content, err := os.ReadFile(file)
	if err != nil {
		return err
	}
	page, err := replaceSection(string(content), section, text)
	for _, t := range tables {
		if err == nil {
			page, err = replaceSection(page, t.name, t.render(r))
		}
	}
	if err != nil {
		return fmt.Errorf("%s: %w", file, err)
	}
	return os.WriteFile(file, []byte(page), 0o644)
}

// complete returns an error for each work of the manual that was left out, and for each peer that failed in all its rounds.
func (r *results) complete(all []work) error {
	var errs []error
	for _, w := range all {
		i := slices.IndexFunc(r.Works, func(measured *workResults) bool { return measured.Work == w.name })
		if i < 0 {
			errs = append(errs, fmt.Errorf("the manual needs all works of one run, and %s was not measured", w.name))
			continue
		}
		for peer, rounds := range r.Works[i].Peers {
			if inManual(w.name, peer) && !slices.ContainsFunc(rounds, func(f figures) bool { return f != nil }) {
				errs = append(errs, fmt.Errorf("the manual needs all works of one run, and %s failed with %s", w.name, peer))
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

func sectionMarks(name string) (begins, ends string) {
	return "<!-- bench " + name + " begins -->\n", "<!-- bench " + name + " ends -->\n"
}

func replaceSection(page, name, text string) (string, error) {
	begins, ends := sectionMarks(name)
	before, rest, hasBeginning := strings.Cut(page, begins)
	_, after, hasEnd := strings.Cut(rest, ends)
	if !hasBeginning || !hasEnd {
		return "", fmt.Errorf("no place for %s: add the lines %q and %q", name, begins, ends)
	}
	return before + begins + text + ends + after, nil
}

func (t manualTable) render(r *results) string {
	works := slices.DeleteFunc(slices.Clone(r.Works), func(w *workResults) bool { return !t.has(w.Work) })
	if t.wide {
		return markdownTable(1, t.rowsByWork(works))
	}
	return markdownTable(2, t.rowsByFigure(works))
}

// rowsByWork gives each figure a column, and then a column for its ratio to each peer. Only the first figure has ranges.
func (t manualTable) rowsByWork(works []*workResults) [][]string {
	heading := []string{"workload"}
	for _, f := range t.figures {
		heading = append(heading, string(f))
		for _, peer := range t.peers {
			heading = append(heading, "× "+peerTitles[peer])
		}
	}
	rows := [][]string{heading}
	for _, w := range works {
		row := []string{w.Work}
		for i, f := range t.figures {
			row = append(row, median(w.Peers[ours], f, readable))
			for _, peer := range t.peers {
				row = append(row, readableRatio(ratios(w.Peers[ours], w.Peers[peer], f), i == 0))
			}
		}
		rows = append(rows, row)
	}
	return rows
}

func (t manualTable) rowsByFigure(works []*workResults) [][]string {
	heading := []string{"workload", "figure", "Turnstone"}
	for _, peer := range t.peers {
		heading = append(heading, peerTitles[peer], "ratio")
	}
	rows := [][]string{heading}
	for _, w := range works {
		for _, f := range t.figures {
			row := []string{w.Work, string(f), median(w.Peers[ours], f, readable)}
			if row[2] == "" {
				continue
			}
			for _, peer := range t.peers {
				dividend, divisor := w.Peers[ours], w.Peers[peer]
				if t.inverse {
					dividend, divisor = divisor, dividend
				}
				row = append(row, median(w.Peers[peer], f, readable), readableRatio(ratios(dividend, divisor, f), true))
			}
			rows = append(rows, row)
		}
	}
	return rows
}

// markdownTable aligns the given number of columns to the left, and the others to the right. The first row is the heading.
func markdownTable(left int, rows [][]string) string {
	var text strings.Builder
	for i, row := range rows {
		fmt.Fprintf(&text, "| %s |\n", strings.Join(row, " | "))
		if i == 0 {
			fmt.Fprintf(&text, "|%s%s\n", strings.Repeat("---|", left), strings.Repeat("---:|", len(row)-left))
		}
	}
	return text.String()
}

// readable is show with commas between thousands.
func readable(v float64) string {
	if v >= 1000 {
		return withCommas(int(math.Round(v)))
	}
	return show(v)
}

// readableRatio writes the median of sorted ratios. A ratio below a half becomes a fraction, such as 1/13.4.
func readableRatio(v []float64, withRange bool) string {
	if len(v) == 0 {
		return ""
	}
	one := func(ratio float64) string {
		if ratio > 0 && ratio < 0.5 {
			return "1/" + show(1/ratio)
		}
		return show(ratio)
	}
	if !withRange || len(v) == 1 {
		return one(middle(v))
	}
	return fmt.Sprintf("%s (%s to %s)", one(middle(v)), one(v[0]), one(v[len(v)-1]))
}
