package awsiot

import (
	"cmp"
	"context"
	"encoding/base64"
	"iter"
	"slices"
	"strconv"
)

const (
	// maxPage bounds the items of a page. A page also ends after maxExamined items, if a filter has left out most of them.
	maxPage     = 250
	maxExamined = 10_000
)

// A listing yields the items behind the one with a name, which is empty for the beginning.
type listing[T any] func(ctx context.Context, after string) iter.Seq2[T, error]

// page returns the page of a list that a request asks for, in a field of an object that is not nil. Show returns the name of an item, and
// what the response has for it; nil leaves it out. The older operations say marker and pageSize, and the newer ones nextToken and maxResults.
func page[T any](r *call, field string, items listing[T], show func(T) (name string, shown any)) (fields, error) {
	token, err := base64.RawURLEncoding.DecodeString(cmp.Or(r.query.Get("nextToken"), r.query.Get("marker")))
	if err != nil {
		return fields{}, invalid("the token of the next page is none that an earlier page has had")
	}
	size, err := strconv.Atoi(cmp.Or(r.query.Get("maxResults"), r.query.Get("pageSize"), strconv.Itoa(maxPage)))
	if err != nil || size < 1 {
		return fields{}, invalid("the size of a page must be 1 to %d", maxPage)
	}
	out, list, last, examined := fields{}, []any{}, "", 0
	for item, err := range items(r.ctx, string(token)) {
		if err != nil {
			return out, err
		}
		name, shown := show(item)
		if examined++; shown != nil && len(list) == min(size, maxPage) || examined > maxExamined {
			out[nextField(r)] = base64.RawURLEncoding.EncodeToString([]byte(last))
			break
		}
		if last = name; shown != nil {
			list = append(list, shown)
		}
	}
	out[field] = list
	return out, nil
}

// withMarkers has the first segments of the paths whose operations say marker.
var withMarkers = []string{"certificates", "policies", "attached-policies", "policy-targets", "principal-policies", "policy-principals"}

func nextField(r *call) string {
	if slices.Contains(withMarkers, r.Path[0]) {
		return "nextMarker"
	}
	return "nextToken"
}

// pageOfNames is page for a list in memory.
func pageOfNames(r *call, field string, names []string, show func(name string) any) (fields, error) {
	items := func(_ context.Context, after string) iter.Seq2[string, error] {
		return func(yield func(string, error) bool) {
			for _, name := range slices.Compact(slices.Sorted(slices.Values(names))) {
				if name > after && !yield(name, nil) {
					return
				}
			}
		}
	}
	return page(r, field, items, func(name string) (string, any) { return name, show(name) })
}

func plain(name string) any { return name }

// listingIn returns the listing of a method that lists what belongs to a name.
func listingIn[T any](name string, all func(context.Context, string, string) iter.Seq2[T, error]) listing[T] {
	return func(ctx context.Context, after string) iter.Seq2[T, error] { return all(ctx, name, after) }
}

// only returns a value if it is wanted, and otherwise nil, which pages and fields leave out.
func only(wanted bool, shown any) any {
	if wanted {
		return shown
	}
	return nil
}
