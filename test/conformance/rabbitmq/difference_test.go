package rabbitmq_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/http"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	broker "github.com/turnstone-mq/turnstone/test/kit/process"
)

// A difference is one way in which the broker's response is not RabbitMQ's.
type difference struct {
	aspect string // status, header:NAME, or missing, type or value with a colon and the path of a field
	detail string
}

func (d difference) String() string { return strings.TrimSpace(d.aspect + " " + d.detail) }

// fixedReason matches the reasons of errors that tools compare: single words, and those about a login. Others describe the case.
var fixedReason = regexp.MustCompile(`^\w+$|^Not \w+( user)?$|^Login failed$`)

// compare returns the differences of two responses. Further fields of the broker are none.
func compare(r request, want, got response) (all []difference) {
	if want.status != got.status {
		return []difference{{"status", ""}}
	}
	for _, name := range []string{"WWW-Authenticate", "Location"} {
		if w, g := want.header.Get(name), got.header.Get(name); w != "" && w != g {
			all = append(all, difference{"header:" + name, fmt.Sprintf("%q, not %q", g, w)})
		}
	}
	var theirs, ours any
	if json.Unmarshal([]byte(want.body), &theirs) != nil {
		return all
	}
	if json.Unmarshal([]byte(got.body), &ours) != nil {
		return append(all, difference{"type:", "no JSON"})
	}
	if failure, ok := theirs.(map[string]any); ok && want.status >= http.StatusBadRequest {
		if reason, _ := failure["reason"].(string); !fixedReason.MatchString(reason) {
			delete(failure, "reason")
		}
	}
	all = append(all, compareValues("", theirs, ours, r.typesOnly)...)
	slices.SortStableFunc(all, func(a, b difference) int { return strings.Compare(a.aspect, b.aspect) })
	return slices.CompactFunc(all, func(a, b difference) bool { return a.aspect == b.aspect })
}

// compareValues compares the parts of two values. The items of a list have the path of the list.
func compareValues(path string, want, got any, typesOnly bool) (all []difference) {
	if w, g := fmt.Sprintf("%T", want), fmt.Sprintf("%T", got); w != g {
		return []difference{{"type:" + path, fmt.Sprintf("%.40s, not %.40s", text(got), text(want))}}
	}
	switch want := want.(type) {
	case map[string]any:
		for _, name := range slices.Sorted(maps.Keys(want)) {
			inner := strings.TrimPrefix(path+"."+name, ".")
			if value, present := got.(map[string]any)[name]; present {
				all = append(all, compareValues(inner, want[name], value, typesOnly)...)
			} else {
				all = append(all, difference{"missing:" + inner, ""})
			}
		}
	case []any:
		got := got.([]any)
		if len(want) != len(got) && (!typesOnly || len(got) == 0) {
			return []difference{{"value:" + path, fmt.Sprintf("%d items, not %d", len(got), len(want))}}
		}
		for i := range min(len(want), len(got)) {
			all = append(all, compareValues(path, want[i], counterpart(want[i], got, i), typesOnly)...)
		}
	default:
		if want != got && !typesOnly {
			all = append(all, difference{"value:" + path, fmt.Sprintf("%.40s, not %.40s", text(got), text(want))})
		}
	}
	return all
}

// counterpart returns the item of a list that stands for the same object as RabbitMQ's, whose lists have no fixed order; else the one
// at the same place.
func counterpart(item any, list []any, place int) any {
	identify := func(item any) string {
		fields, _ := item.(map[string]any)
		var id []any
		for _, name := range []string{"name", "vhost", "user", "exchange", "source", "destination", "routing_key", "protocol", "payload"} {
			id = append(id, fields[name])
		}
		return text(id)
	}
	if i := slices.IndexFunc(list, func(other any) bool { return identify(other) == identify(item) }); i >= 0 && identify(list[place]) != identify(item) {
		return list[i]
	}
	return list[place]
}

func text(value any) string { return string(broker.Must(json.Marshal(value))) }

// An excuse is an indented line of differences.txt, which describes them.
type excuse struct {
	line, reason     string
	request, aspects *regexp.Regexp
	used             bool
}

type excuses []*excuse

func readDifferences(t *testing.T) (all excuses) {
	t.Helper()
	reason := ""
	for line := range strings.Lines(string(broker.Must(os.ReadFile("testdata/differences.txt")))) {
		switch content := strings.TrimSpace(line); {
		case content == "" || content[0] == '#':
		case line[0] != ' ':
			reason = content
		default:
			request, aspects, found := strings.Cut(content, " => ")
			if !found {
				t.Fatalf("differences.txt: no => in %q", content)
			}
			all = append(all, &excuse{line: content, reason: reason, request: regexp.MustCompile(request), aspects: anyOf(strings.Fields(aspects))})
		}
	}
	return all
}

// anyOf returns an expression for some texts, in which an asterisk stands for anything.
func anyOf(texts []string) *regexp.Regexp {
	for i, text := range texts {
		texts[i] = strings.ReplaceAll(regexp.QuoteMeta(text), `\*`, ".*")
	}
	return regexp.MustCompile("^(" + strings.Join(texts, "|") + ")$")
}

func (all excuses) excuses(r request, d difference) (excused bool) {
	for _, e := range all {
		if e.request.MatchString(r.line) && e.aspects.MatchString(d.aspect) {
			e.used, excused = true, true
		}
	}
	return excused
}

func TestManualHasEveryDifference(t *testing.T) {
	manual := strings.Join(strings.Fields(string(broker.Must(os.ReadFile("../../../docs/reference/rabbitmq-api.md")))), " ")
	for _, e := range slices.CompactFunc(readDifferences(t), func(a, b *excuse) bool { return a.reason == b.reason }) {
		if !strings.Contains(manual, e.reason) {
			t.Errorf("docs/reference/rabbitmq-api.md lacks the reason %q", e.reason)
		}
	}
}
