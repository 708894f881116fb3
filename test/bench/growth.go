package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/test/bench/peer"
)

// The bounds that every row must keep.
const (
	factor       = 10  // the large size of a row, as a multiple of its usual size
	maxGrowth    = 15  // of CPU time and memory from the usual to the large size
	maxWait      = 100 // ms, the bystander's p99
	maxReadRatio = 4   // bytes read for each byte of payload
)

// A ratio divides by at least these amounts for each node. Below them, the error of subtracting the background and the
// phase of the garbage collector would decide it.
const (
	minCPU    = 20 * time.Millisecond
	minMemory = 8 << 20
)

// The figures of a row.
const (
	usualCPU     figure = "CPU s"
	largeCPU     figure = "CPU s at 10×"
	cpuGrowth    figure = "CPU ratio"
	usualMemory  figure = "MB"
	largeMemory  figure = "MB at 10×"
	memoryGrowth figure = "memory ratio"
	readRatio    figure = "bytes read per byte"
	confirmWait  figure = "p99 ms of confirms"
	declareWait  figure = "p99 ms of declarations"
)

// growthColumns are the columns of the table. A bound of zero is none.
var growthColumns = []struct {
	figure figure
	bound  float64
}{
	{usualCPU, 0}, {largeCPU, 0}, {cpuGrowth, maxGrowth},
	{usualMemory, 0}, {largeMemory, 0}, {memoryGrowth, maxGrowth},
	{readRatio, maxReadRatio}, {confirmWait, maxWait}, {declareWait, maxWait},
}

// A growth is one run of the benchmark that measures each row at two sizes.
type growth struct {
	*bench
	program    string
	background background
}

func runGrowth(ctx context.Context, o options, only *regexp.Regexp) error {
	rows := slices.DeleteFunc(growthRows(), func(r row) bool { return !only.MatchString(r.name) })
	switch {
	case len(rows) == 0:
		return fmt.Errorf("-only %q matches no work; -growth -list has their names", o.only)
	case o.nodes != 1 && o.nodes != peer.ClusterSize:
		return fmt.Errorf("-nodes is %d; want 1 or %d", o.nodes, peer.ClusterSize)
	case o.rounds < 1:
		return fmt.Errorf("-rounds is %d; want at least 1", o.rounds)
	case o.address != "" || o.baseline != "" || o.json != "":
		return errors.New("-growth starts its own brokers and writes only a table: leave out -address, -baseline and -json")
	case o.list:
		for _, r := range rows {
			fmt.Printf("%-24s %6d %s\n", r.name, r.size, r.what)
		}
		return nil
	}
	if err := raiseFiles(); err != nil {
		return err
	}
	program, clean, err := turnstone(o.turnstone)
	if err != nil {
		return err
	}
	defer clean()
	g := &growth{bench: &bench{options: o, ctx: ctx}, program: program}
	if err := g.calibrate(calibrationTime); err != nil {
		return fmt.Errorf("measure the idle broker: %w", err)
	}
	table := newGrowthTable()
	for _, r := range rows {
		f, err := g.measureRow(r)
		if ctx.Err() != nil {
			break
		}
		table.add(r, f, err)
	}
	fmt.Print(table.text.String())
	if o.markdown != "" {
		err = os.WriteFile(o.markdown, []byte(table.text.String()), 0o644)
	}
	return errors.Join(append(table.failures, err, ctx.Err())...)
}

// measureRow returns the figures of a row. If its first round exceeds a bound, they are the medians of all rounds.
func (g *growth) measureRow(r row) (figures, error) {
	var rounds []figures
	for round := range g.rounds {
		var costs [2]cost
		for i, n := range [...]int{r.size, factor * r.size} {
			began, at := time.Now(), fmt.Sprintf("round %d  %-24s %6d", round+1, r.name, n)
			err := g.withTrial(at, r.size, n, func(t *trial) (err error) {
				costs[i], err = t.measure(r)
				return err
			})
			if err != nil {
				fmt.Fprintf(os.Stderr, "%s FAILED: %v\n", at, err)
				return nil, fmt.Errorf("size %d: %w", n, err)
			}
			fmt.Fprintf(os.Stderr, "%s %v; %.1f s in all\n", at, costs[i], time.Since(began).Seconds())
		}
		if rounds = append(rounds, compareCosts(costs[0], costs[1], g.nodes)); withinBounds(rounds[0]) {
			break
		}
	}
	medians := figures{}
	for name := range rounds[0] {
		v := slices.Sorted(slices.Values(values(rounds, name)))
		medians[name] = middle(v)
	}
	return medians, nil
}

// A cost is what one trial took, without the background.
type cost struct {
	cpu              time.Duration
	memory           int64         // bytes at the peak
	read, payload    int64         // bytes; payload is zero for a row that does not judge reads
	confirm, declare time.Duration // the bystander's p99
}

func (c cost) String() string {
	return fmt.Sprintf("%.3f s of CPU, %d MB, p99 of confirms %v and of declarations %v",
		c.cpu.Seconds(), c.memory>>20, c.confirm.Round(time.Millisecond), c.declare.Round(time.Millisecond))
}

func compareCosts(usual, large cost, nodes int) figures {
	f := figures{
		usualCPU: usual.cpu.Seconds(), largeCPU: large.cpu.Seconds(),
		cpuGrowth:   float64(large.cpu) / float64(max(usual.cpu, time.Duration(nodes)*minCPU)),
		usualMemory: float64(usual.memory) / (1 << 20), largeMemory: float64(large.memory) / (1 << 20),
		memoryGrowth: float64(large.memory) / float64(max(usual.memory, int64(nodes)*minMemory)),
		confirmWait:  large.confirm.Seconds() * 1000, declareWait: large.declare.Seconds() * 1000,
	}
	if large.payload > 0 && nodes == 1 { // the reads of a member include all that its peers send
		f[readRatio] = float64(large.read) / float64(large.payload)
	}
	return f
}

func withinBounds(f figures) bool {
	for _, c := range growthColumns {
		if c.bound > 0 && f[c.figure] > c.bound {
			return false
		}
	}
	return true
}

// A growthTable is the result in Markdown, with an error for each row that failed and each figure beyond its bound.
type growthTable struct {
	text     strings.Builder
	failures []error
}

func newGrowthTable() *growthTable {
	t := new(growthTable)
	t.text.WriteString("| workload | usual size |")
	for _, c := range growthColumns {
		fmt.Fprintf(&t.text, " %s |", c.figure)
	}
	fmt.Fprintf(&t.text, "\n|---|---|%s\n", strings.Repeat("---:|", len(growthColumns)))
	return t
}

func (t *growthTable) add(r row, f figures, failure error) {
	cells := make([]string, len(growthColumns))
	if failure != nil {
		cells[0] = "**failed**"
		t.failures = append(t.failures, fmt.Errorf("%s: %w", r.name, failure))
	}
	for i, c := range growthColumns {
		v, ok := f[c.figure]
		switch {
		case ok && c.bound > 0 && v > c.bound:
			cells[i] = "**" + show(v) + "**"
			t.failures = append(t.failures, fmt.Errorf("%s: %s: %s, more than %v", r.name, c.figure, show(v), c.bound))
		case ok:
			cells[i] = show(v)
		}
	}
	fmt.Fprintf(&t.text, "| %s | %s %s | %s |\n", r.name, withCommas(r.size), r.what, strings.Join(cells, " | "))
}

func withCommas(n int) string {
	if n < 1000 {
		return fmt.Sprint(n)
	}
	return fmt.Sprintf("%s,%03d", withCommas(n/1000), n%1000)
}
