package exporter

import (
	"bufio"
	"net/http"
	"strconv"
	"strings"

	"github.com/prometheus/client_golang/prometheus"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/metrics"
)

// A label is a name with a value in valid UTF-8.
type label struct{ name, value string }

// A sink takes the series of a scrape, metric by metric.
type sink interface {
	// begin begins a metric. The help is one line without a backslash.
	begin(name string, k kind, help string)
	// add adds a series to that metric. It does not keep the labels.
	add(labels []label, value float64)
}

// A collector is a sink that passes series to a registry, which holds them all in memory.
type collector struct {
	to         chan<- prometheus.Metric
	name, help string
	kind       kind
}

var valueTypes = map[kind]prometheus.ValueType{counter: prometheus.CounterValue, gauge: prometheus.GaugeValue, untyped: prometheus.UntypedValue}

func (c *collector) begin(name string, k kind, help string) { c.name, c.kind, c.help = name, k, help }

func (c *collector) add(labels []label, value float64) {
	constant := make(prometheus.Labels, len(labels))
	for _, l := range labels {
		constant[l.name] = l.value
	}
	c.to <- metrics.Series(prometheus.NewDesc(c.name, c.help, nil, constant), valueTypes[c.kind], value)
}

// A text is a sink that streams Prometheus' text format. After an error of the connection it discards the rest.
type text struct {
	out  *bufio.Writer
	name string
	line []byte // scratch
	err  error
}

const textBufferBytes = 32 << 10

// newText begins a response. The caller must flush out.
func newText(w http.ResponseWriter) *text {
	w.Header().Set("Content-Type", "text/plain; version=0.0.4; charset=utf-8")
	w.Header().Set("X-Content-Type-Options", "nosniff")
	return &text{out: bufio.NewWriterSize(w, textBufferBytes)}
}

func (t *text) begin(name string, k kind, help string) {
	t.name = name
	_, t.err = t.out.WriteString("# HELP " + name + " " + help + "\n# TYPE " + name + " " + string(k) + "\n")
}

var labelEscaper = strings.NewReplacer(`\`, `\\`, `"`, `\"`, "\n", `\n`)

func (t *text) add(labels []label, value float64) {
	if t.err != nil {
		return
	}
	b, separator := append(t.line[:0], t.name...), byte('{')
	for _, l := range labels {
		b = append(append(b, separator), l.name...)
		b = append(append(b, `="`...), labelEscaper.Replace(l.value)...)
		b, separator = append(b, '"'), ','
	}
	if len(labels) > 0 {
		b = append(b, '}')
	}
	t.line = append(strconv.AppendFloat(append(b, ' '), value, 'f', -1, 64), '\n')
	_, t.err = t.out.Write(t.line)
}
