package rabbitapi

import (
	"bufio"
	"cmp"
	"encoding/json"
	"fmt"
	"iter"
	"net/http"
	"slices"
	"strconv"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/httpapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
)

// RabbitMQ's sizes of a page.
const (
	defaultPageSize = 100
	maxPageSize     = 500
)

// itemBytes is about the memory of an item that is kept until its list is complete.
const itemBytes = 1 << 10

// listQuery returns the request's scope with the parameters of lists. Page is zero for a list without pages, in which
// RabbitMQ ignores the name.
func (r *request) listQuery() (q management.Query, err error) {
	q = r.scope()
	q.Sort, q.Reverse = r.query.Get("sort"), r.flag("sort_reverse")
	if r.query.Get("page") == "" {
		return q, nil
	}
	var badSize error
	q.Page, err = strconv.Atoi(r.query.Get("page"))
	q.PageSize, badSize = strconv.Atoi(cmp.Or(r.query.Get("page_size"), strconv.Itoa(defaultPageSize)))
	if err != nil || badSize != nil {
		return q, badRequest("page and page_size must be numbers")
	}
	if q.Page < 1 || q.PageSize < 1 || q.PageSize > maxPageSize {
		return q, &failure{code: http.StatusBadRequest, kind: "invalid_pagination_parameters", reason: fmt.Sprintf("page must be 1 or more, and page_size from 1 to %d", maxPageSize)}
	}
	if q.Name = r.query.Get("name"); q.Name != "" && r.flag("use_regex") {
		q.Name, q.Regex = "(?i)"+q.Name, true
	}
	return q, nil
}

// A source is a list of the service.
type source[S any] = func(*management.Caller, management.Query) (management.List[S], error)

// pagedList returns a handler that responds with a list of the service. The service filters, sorts and pages it if it can, so
// that only the items of the page are built; for other orders all items are. Sorts has the service's names of the fields by which it sorts.
func pagedList[S, T any](list source[S], convert func(S) T, sorts map[string]string) handler {
	return func(r *request) error {
		q, err := r.listQuery()
		if err != nil {
			return err
		}
		field, known := sorts[q.Sort]
		if !known && q.Sort != "" {
			return wholeList(r, list, r.scope(), convert)
		}
		q.Sort = field
		l, err := list(r.caller, q)
		if err != nil {
			return err
		}
		return writeList(r, q, l.Paging, management.Map(l.Items, convert))
	}
}

// wholeList builds all items of a query, and responds as serveList does.
func wholeList[S, T any](r *request, list source[S], q management.Query, convert func(S) T) error {
	l, err := list(r.caller, q)
	if err != nil {
		return err
	}
	return serveList(r, management.Map(l.Items, convert))
}

// listOf returns a handler that responds with the items that fetch returns.
func listOf[S, T any](fetch func(*request) ([]S, error), convert func(S) T) handler {
	return with(fetch, func(r *request, items []S) error {
		return serveList(r, management.Map(slices.Values(items), convert))
	})
}

// itemOf is listOf for one item.
func itemOf[S, T any](fetch func(*request) (S, error), convert func(S) T) handler {
	return with(fetch, func(r *request, item S) error { return r.reply(convert(item)) })
}

// unchanged is the conversion of items that have the form of the response already.
func unchanged[T any](item T) T { return item }

// serveList responds with items, after it has filtered, sorted and paged them by their fields.
func serveList[T any](r *request, items iter.Seq[T]) error {
	q, err := r.listQuery()
	if err != nil {
		return err
	}
	if q.Page == 0 && q.Sort == "" && !q.Reverse {
		return writeList(r, q, client.Paging{}, items)
	}
	matches, err := management.NameFilter(q)
	if err != nil {
		return err
	}
	type row struct {
		key  sortKey
		item *T
	}
	var rows []row
	var p client.Paging
	for item := range items {
		if p.Total++; matches(sortKeyOf(&item, "name").text) {
			if err := r.caller.Reserve(itemBytes, "a sorted list"); err != nil {
				return err
			}
			rows = append(rows, row{sortKeyOf(&item, q.Sort), &item})
		}
	}
	slices.SortStableFunc(rows, func(a, b row) int { return a.key.compare(b.key) })
	if q.Reverse {
		slices.Reverse(rows)
	}
	if p.Filtered = len(rows); q.Page > 0 {
		p.PageCount = (len(rows) + q.PageSize - 1) / q.PageSize
		from := min(min(q.Page-1, p.PageCount)*q.PageSize, len(rows))
		rows = rows[from:min(from+q.PageSize, len(rows))]
	}
	return writeList(r, q, p, management.Map(slices.Values(rows), func(r row) *T { return r.item }))
}

// writeList writes a list or a page item by item, so that its JSON is never in memory as a whole. After an error the JSON
// stays incomplete.
func writeList[T any](r *request, q management.Query, p client.Paging, items iter.Seq[T]) error {
	paged := q.Page > 0
	if p.PageCount > 0 && q.Page > p.PageCount {
		return &failure{code: http.StatusBadRequest, kind: "page_out_of_range", reason: fmt.Sprintf("the last page is %d", p.PageCount)}
	}
	httpapi.SetJSON(r.w)
	const bufferSize = 32 << 10
	out := bufio.NewWriterSize(r.w, bufferSize) // keeps its first error, which Encode returns
	if paged {
		fmt.Fprintf(out, `{"page":%d,"page_size":%d,"page_count":%d,"filtered_count":%d,"total_count":%d,"items":`, q.Page, q.PageSize, p.PageCount, p.Filtered, p.Total)
	}
	fmt.Fprint(out, "[")
	encoder, selected, count := json.NewEncoder(out), columnsOf(r.query.Get("columns")), 0
	for item := range items {
		if count++; count > 1 {
			fmt.Fprint(out, ",")
		}
		if encoder.Encode(selected.project(item)) != nil {
			return nil // the peer is gone
		}
	}
	fmt.Fprint(out, "]")
	if paged {
		fmt.Fprintf(out, `,"item_count":%d}`, count)
	}
	out.Flush() //nolint:errcheck // the peer is gone: no one can get the error
	return nil
}

// find returns the first item that matches, or errNotFound.
func find[T any](items iter.Seq[T], matches func(T) bool) (none T, err error) {
	for item := range items {
		if matches(item) {
			return item, nil
		}
	}
	return none, errNotFound
}
