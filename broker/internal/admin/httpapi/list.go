package httpapi

import (
	"bufio"
	"bytes"
	"encoding/json"
	"fmt"
	"iter"
	"math"
	"net/http"
	"net/url"
	"slices"
	"strconv"
	"unsafe"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/turn"
)

// parameters reads the parameters of a request, and keeps the first error.
type parameters struct {
	url.Values
	err error
}

// flag returns a parameter that is true or false; false if it is missing.
func (p *parameters) flag(name string) bool {
	text := p.Get(name)
	if text != "" && text != "true" && text != "false" && p.err == nil {
		p.err = failf(http.StatusBadRequest, "%s: %q is neither true nor false", name, text)
	}
	return text == "true"
}

// number returns a parameter that is not negative; zero if it is missing.
func (p *parameters) number(name string) int { return int(p.upTo(name, math.MaxInt32)) }

func (p *parameters) upTo(name string, limit uint64) uint64 {
	text := p.Get(name)
	n, err := strconv.ParseUint(text, 10, 64)
	if text != "" && (err != nil || n > limit) && p.err == nil {
		p.err = failf(http.StatusBadRequest, "%s: %q is not a number from 0 to %d", name, text, limit)
	}
	return n
}

// listRoute returns the route of a list, which has the parameters of all lists and some of its own. The parameter name is looked for in
// the fields that searched names.
func listRoute[T any](name string, list func(*management.Caller, management.Query) (management.List[T], error), doc, searched string, own ...parameter) route {
	common := query{
		onlyVirtualHost, param[string]("name", "A part of "+searched+", in any case."), param[bool]("regex", "The name is a regular expression (RE2)."),
		param[string]("sort", "The field to sort by."), param[bool]("reverse", "Descending order."),
		param[int]("page", "From 1."), param[int]("pageSize", "Items of a page; the default is the whole list."),
	}
	return route{get, "/v1/list/" + name, anyTag, append(common, own...), plain[none, client.Page[T]](func(w http.ResponseWriter, r *http.Request) error {
		in, err := requestOf(r)
		if err != nil {
			return err
		}
		l, err := list(in.caller, in.Query)
		if err != nil {
			return err
		}
		return answerItems(w, client.Page[T]{Paging: l.Paging, Items: []T{}}, l.Items)
	}), doc}
}

// listPaths are the routes, and the folders of routes, whose responses grow with the number of objects or clients.
var listPaths = []string{
	"/v1/list", "/v1/objects", "/v1/queues", "/v1/queue", "/v1/connections", "/v1/definitions", "/api",
	"/v1/devices", "/v1/credentials", "/v1/device-groups", "/v1/device-policies", "/v1/jobs", "/v1/job", "/v1/executions",
	"/metrics/queues", "/metrics/per-object", "/metrics/detailed",
}

func reads(r *http.Request) bool { return r.Method == http.MethodGet || r.Method == http.MethodHead }

func readsList(r *http.Request) bool { return reads(r) && belowAny(r.URL.Path, listPaths) }

// answerItems writes a value whose JSON ends in an empty list, with items in that list. It writes them one by one, so that the
// JSON of a long list is never in memory as a whole. After an error the JSON stays incomplete.
func answerItems[T any](w http.ResponseWriter, empty any, items iter.Seq[T]) error {
	frame, err := json.Marshal(empty)
	if err != nil {
		return fmt.Errorf("encode response: %w", err)
	}
	SetJSON(w)
	const bufferSize = 32 << 10
	out, end := bufio.NewWriterSize(w, bufferSize), bytes.LastIndexByte(frame, ']') // out keeps its first error, which Encode returns
	fmt.Fprintf(out, "%s", frame[:end])
	encoder, separator := json.NewEncoder(out), ""
	work := turn.Begin()
	for item := range items {
		work.Yield()
		fmt.Fprint(out, separator)
		if encoder.Encode(item) != nil {
			return nil // the peer is gone
		}
		separator = ","
	}
	fmt.Fprintf(out, "%s\n", frame[end:])
	out.Flush() //nolint:errcheck // the peer is gone: no one can get the error
	return nil
}

// answerSlice writes a list that is in memory, and counts it while the client reads.
func answerSlice[T any](w http.ResponseWriter, r *http.Request, items []T) error {
	if err := callerOf(r).Reserve(int64(len(items))*int64(unsafe.Sizeof(*new(T))), "a list"); err != nil {
		return err
	}
	return answerItems(w, []T{}, slices.Values(items))
}
