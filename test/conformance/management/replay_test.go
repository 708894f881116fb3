package management

import (
	"encoding/json"
	"fmt"
	"math"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// TestReplay runs the files of testdata, each against a broker with a consumer of the queue "busy". A request is a line
//
//	USER METHOD PATH STATUS [BODY]
//
// and the indented lines after it are a pattern for the response, as mismatch describes it. $NODE, $CONNECTION and $PORT
// stand for the names of the node and of the consumer's connection, and for the port of AMQP.
func TestReplay(t *testing.T) {
	t.Parallel()
	for _, file := range process.Must(filepath.Glob("testdata/*.txt")) {
		t.Run(strings.TrimSuffix(filepath.Base(file), ".txt"), func(t *testing.T) {
			t.Parallel()
			b := start(t)
			var cluster struct{ Name string }
			process.Check(t, json.Unmarshal([]byte(b.expect(200, "GET", "cluster-name", "").body), &cluster))
			_, port, _ := strings.Cut(b.Address("amqp"), ":")
			names := strings.NewReplacer("$NODE", cluster.Name, "$CONNECTION", url.PathEscape(nameOf(b.consume("busy"))), "$PORT", port)
			text := strings.ReplaceAll(names.Replace(string(process.Must(os.ReadFile(file)))), "\n  ", "\t")
			for line := range strings.SplitSeq(text, "\n") {
				if line != "" && !strings.HasPrefix(line, "#") {
					b.replay(line)
				}
			}
		})
	}
}

func (b broker) replay(line string) {
	request, pattern, _ := strings.Cut(line, "\t")
	words := append(strings.SplitN(request, " ", 5), "")
	r := b.call(words[0], words[1], words[2], words[4])
	if strconv.Itoa(r.status) != words[3] {
		b.Errorf("%s: got %d %s", request, r.status, r.body)
		return
	}
	if pattern == "" {
		return
	}
	var want, got any
	process.Check(b, json.Unmarshal([]byte(pattern), &want))
	if err := json.Unmarshal([]byte(r.body), &got); err != nil {
		b.Errorf("%s: %v in %s", request, err, r.body)
	} else if problem := mismatch(got, want); problem != "" {
		b.Errorf("%s: response%s\n%s", request, problem, r.body)
	}
}

// mismatch returns where a value differs from a pattern, or nothing. An object may have more fields than its pattern, and
// a list has the same length. "<string>", "<count>", "<number>" and "<positive>" match any such value, and "<absent>" a missing field.
func mismatch(got, pattern any) string {
	matches := false
	switch want := pattern.(type) {
	case map[string]any:
		var object map[string]any
		object, matches = got.(map[string]any)
		for name := range want {
			value, present := object[name]
			if !present {
				value = "<absent>"
			}
			if problem := mismatch(value, want[name]); problem != "" {
				return "." + name + problem
			}
		}
	case []any:
		list, ok := got.([]any)
		matches = ok && len(list) == len(want)
		for i := 0; matches && i < len(want); i++ {
			if problem := mismatch(list[i], want[i]); problem != "" {
				return fmt.Sprintf("[%d]%s", i, problem)
			}
		}
	default:
		text, isText := got.(string)
		n, isNumber := got.(float64)
		matches = got == want || want == "<string>" && isText && text != "<absent>" ||
			want == "<number>" && isNumber || want == "<positive>" && n > 0 || want == "<count>" && isNumber && n >= 0 && n == math.Trunc(n)
	}
	if matches {
		return ""
	}
	return fmt.Sprintf(" is %v, want %v", got, pattern)
}
