package metrics_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"github.com/turnstone-mq/turnstone/internal/testkit/web"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// request sends a request without a body to a listener, with a login if the user is not empty.
func request(p *process.Process, method, scheme, path, user string) (status int, body []byte) {
	p.Helper()
	r := web.Call(p, method, "http://"+p.Address(scheme)+path, "", web.As(user, password))
	return r.Status, []byte(r.Body)
}

// samples are the series of a scrape, by their name and labels in PromQL.
type samples map[string]*model.Sample

// scrape reads a path of the listener without a login, with Prometheus' parser.
func scrape(p *process.Process, path string) samples {
	p.Helper()
	status, body := request(p, http.MethodGet, "metrics", path, "")
	if status != http.StatusOK {
		p.Fatalf("%s: %d %s", path, status, body)
	}
	parser := expfmt.NewTextParser(model.LegacyValidation)
	families, err := parser.TextToMetricFamilies(bytes.NewReader(body))
	process.Check(p, err)
	all := make(samples)
	for _, f := range families {
		for _, s := range process.Must(expfmt.ExtractSamples(new(expfmt.DecodeOptions), f)) {
			if all[s.Metric.String()] != nil {
				p.Errorf("%s has %s twice", path, s.Metric)
			}
			all[s.Metric.String()] = s
		}
	}
	return all
}

// named returns the series of a metric.
func (all samples) named(name model.LabelValue) (series []*model.Sample) {
	for _, s := range all {
		if s.Metric[model.MetricNameLabel] == name {
			series = append(series, s)
		}
	}
	return series
}

// differences lists the series that lack their wanted values.
func (all samples) differences(want map[string]model.SampleValue) (list []string) {
	for series, value := range want {
		if s := all[series]; s == nil || s.Value != value {
			list = append(list, fmt.Sprintf("%s: got %v, wanted %v", series, s, value))
		}
	}
	return list
}

// await scrapes until series have their values: the broker may answer a client before it has counted.
func await(p *process.Process, path string, want map[string]model.SampleValue) samples {
	p.Helper()
	for ctx := p.Soon(); ; {
		all := scrape(p, path)
		wrong := all.differences(want)
		if len(wrong) == 0 {
			return all
		}
		if ctx.Err() != nil {
			p.Fatalf("%s:\n%s", path, strings.Join(wrong, "\n"))
		}
	}
}

// expectSeries has promtool evaluate queries over two scrapes, 15 seconds apart in its time. Each must return a series.
func expectSeries(t *testing.T, before, after samples, queries []string) {
	t.Helper()
	type object = map[string]any
	var input, cases []object
	for series, s := range after {
		if first := before[series]; first != nil && strings.HasPrefix(series, "rabbitmq_") {
			target := model.LabelSet{"instance": "broker-0", "job": "brokers", "namespace": "messaging"}
			input = append(input, object{
				"series": model.Metric(target.Merge(model.LabelSet(s.Metric))).String(), "values": fmt.Sprint(first.Value, " ", s.Value),
			})
		}
	}
	for _, q := range queries {
		cases = append(cases, object{"expr": "group(" + q + ")", "eval_time": "15s", "exp_samples": []object{{"labels": "{}", "value": 1}}})
	}
	file := filepath.Join(t.TempDir(), "queries.yaml")
	content := process.Must(json.Marshal(object{
		"evaluation_interval": "15s", "tests": []object{{"interval": "15s", "input_series": input, "promql_expr_test": cases}},
	}))
	process.Check(t, os.WriteFile(file, content, 0o600))
	if out, err := exec.CommandContext(t.Context(), "../../../../hack/tool", "promtool", "test", "rules", file).CombinedOutput(); err != nil {
		t.Fatalf("promtool: %v\n%s", err, out)
	}
	t.Logf("%d queries return series", len(queries))
}
