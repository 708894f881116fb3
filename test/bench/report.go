package main

import (
	"encoding/json"
	"fmt"
	"os"
	"slices"
	"strings"
	"text/tabwriter"
	"time"
)

// results are the figures of every round, by work and peer.
type results struct {
	Machine string         `json:"machine"`
	Date    string         `json:"date"`
	Works   []*workResults `json:"works"`
	byName  map[string]*workResults
}

type workResults struct {
	Work  string               `json:"work"`
	What  string               `json:"what"`
	Peers map[string][]figures `json:"peers"` // one for each round, in order; nil when it failed
}

func newResults() *results {
	return &results{Machine: machine(), Date: time.Now().UTC().Format(time.DateOnly), byName: make(map[string]*workResults)}
}

func (r *results) add(w work, peer string, f figures) {
	of := r.byName[w.name]
	if of == nil {
		of = &workResults{Work: w.name, What: w.what, Peers: make(map[string][]figures)}
		r.byName[w.name] = of
		r.Works = append(r.Works, of)
	}
	of.Peers[peer] = append(of.Peers[peer], f)
}

// machine describes the machine of the measurement, as far as the system reports it.
func machine() string {
	text, err := os.ReadFile("/proc/cpuinfo")
	if err != nil {
		return "unknown"
	}
	cores, model := 0, "unknown"
	for line := range strings.Lines(string(text)) {
		name, value, _ := strings.Cut(line, ":")
		switch strings.TrimSpace(name) {
		case "processor":
			cores++
		case "model name":
			model = strings.TrimSpace(value)
		}
	}
	kernel, _ := os.ReadFile("/proc/sys/kernel/osrelease") // empty if unknown
	return fmt.Sprintf("%d cores (%s), Linux %s", cores, model, strings.TrimSpace(string(kernel)))
}

const (
	ours = "turnstone" // the peer that the others are compared with
	// The CPU of this peer for this work is the unit of the table's last column.
	floorPeer, floorWork = "floor", "mqtt-qos0-64B"
)

// table returns the medians in Markdown: for each workload and figure the values of Turnstone and the peer, and the ratio,
// which is taken within each round, with its range.
func (r *results) table() string {
	var text strings.Builder
	t := tabwriter.NewWriter(&text, 0, 0, 1, ' ', 0)
	fmt.Fprintln(t, "| work\t| figure\t| Turnstone\t| peer\t| \t| Turnstone / peer\t| Turnstone / floor\t|")
	fmt.Fprintln(t, "|---\t|---\t|---:\t|---\t|---:\t|---:\t|---:\t|")
	var floor []figures
	if w := r.byName[floorWork]; w != nil {
		floor = w.Peers[floorPeer]
	}
	for _, w := range r.Works {
		for _, f := range order {
			w.row(t, f, floor)
		}
	}
	t.Flush() //nolint:errcheck // a strings.Builder takes everything
	return text.String()
}

func (w *workResults) row(t *tabwriter.Writer, f figure, floor []figures) {
	mine, floors := median(w.Peers[ours], f, show), ""
	if f == cpu {
		floors = showRatios(ratios(w.Peers[ours], floor, f))
	}
	peers := slices.Sorted(func(yield func(string) bool) {
		for name := range w.Peers {
			if name != ours && !yield(name) {
				return
			}
		}
	})
	if len(peers) == 0 {
		peers = []string{""}
	}
	for _, name := range peers {
		theirs := median(w.Peers[name], f, show)
		if mine == "" && theirs == "" {
			continue
		}
		fmt.Fprintf(t, "| %s\t| %s\t| %s\t| %s\t| %s\t| %s\t| %s\t|\n", w.Work, f, mine, name, theirs, showRatios(ratios(w.Peers[ours], w.Peers[name], f)), floors)
	}
}

// median formats the median of the rounds that have the figure; empty when none has.
func median(rounds []figures, f figure, format func(float64) string) string {
	v := values(rounds, f)
	if len(v) == 0 {
		return ""
	}
	slices.Sort(v)
	return format(middle(v))
}

func values(rounds []figures, f figure) (v []float64) {
	for _, r := range rounds {
		if x, ok := r[f]; ok {
			v = append(v, x)
		}
	}
	return v
}

// show writes a number with as many digits as say something.
func show(v float64) string {
	switch {
	case v >= 100:
		return fmt.Sprintf("%.0f", v)
	case v >= 10:
		return fmt.Sprintf("%.1f", v)
	}
	return fmt.Sprintf("%.2f", v)
}

// ratios returns Turnstone's value divided by the peer's, round by round, in ascending order.
func ratios(mine, theirs []figures, f figure) (v []float64) {
	for i := range min(len(mine), len(theirs)) {
		x, here := mine[i][f]
		y, there := theirs[i][f]
		if here && there && y != 0 {
			v = append(v, x/y)
		}
	}
	slices.Sort(v)
	return v
}

// showRatios writes the median and range of sorted ratios.
func showRatios(v []float64) string {
	if len(v) == 0 {
		return ""
	}
	digits := func(v float64) string { return fmt.Sprintf("%.3g", v) }
	return fmt.Sprintf("%s (%s to %s)", digits(middle(v)), digits(v[0]), digits(v[len(v)-1]))
}

// line is one result as it comes.
func (f figures) line() string {
	var parts []string
	for _, name := range order {
		if v, ok := f[name]; ok {
			parts = append(parts, show(v)+" "+string(name))
		}
	}
	return strings.Join(parts, ", ")
}

// write writes the table and the JSON where they are wanted.
func (r *results) write(markdown, jsonFile string) error {
	table := r.table()
	fmt.Print(table)
	if markdown != "" {
		if err := os.WriteFile(markdown, []byte(table), 0o644); err != nil {
			return err
		}
	}
	if jsonFile == "" {
		return nil
	}
	return r.writeJSON(jsonFile)
}

func (r *results) writeJSON(file string) error {
	b, err := json.MarshalIndent(r, "", "  ")
	if err != nil {
		return err
	}
	return os.WriteFile(file, append(b, '\n'), 0o644)
}

// readResults reads a file of writeJSON, for writing tables.
func readResults(file string) (*results, error) {
	b, err := os.ReadFile(file)
	if err != nil {
		return nil, err
	}
	r := new(results)
	if err := json.Unmarshal(b, r); err != nil {
		return nil, fmt.Errorf("%s is not a file of -json: %w", file, err)
	}
	r.byName = make(map[string]*workResults)
	for _, w := range r.Works {
		r.byName[w.Work] = w
	}
	return r, nil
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
