package management

import (
	"cmp"
	"iter"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"unsafe"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/pattern"
)

// A Query selects, orders and pages a list.
type Query = client.Query

// A List is one page of a list, or all of it. The items and their order are fixed when the list is made; each item is
// built when it is yielded, so a list of any length can be streamed.
type List[T any] struct {
	client.Paging
	Items iter.Seq[T]
}

// A table describes a list whose items of type T are built from rows of type R, which are small: pointers, mostly.
type table[R, T any] struct {
	// key returns the default order of a row; tie orders rows with equal keys, and is nil if there are none.
	key func(R) (vhost, name string)
	tie func(a, b R) int
	// labels returns the texts that Query.Name is matched with; nil is the name of key.
	labels func(R) []string
	// numbers and texts are the fields by which the list can be sorted.
	numbers map[string]func(R) float64
	texts   map[string]func(R) string
	item    func(R) T
	// rowBytes is the memory that a row holds beside its entry.
	rowBytes uintptr
}

// An entry is a row with the values by which it is sorted. They are read once, since rows change meanwhile.
type entry[R any] struct {
	number            float64
	text, vhost, name string
	row               R
}

// list returns the page of rows that a query asks for. It takes linear time, apart from sorting that page.
func (t *table[R, T]) list(c *Caller, rows []R, q Query) (List[T], error) {
	if err := c.Reserve(int64(len(rows))*int64(unsafe.Sizeof(entry[R]{})+t.rowBytes), "a list"); err != nil {
		return List[T]{}, err
	}
	entries, err := t.entries(rows, q)
	if err != nil {
		return List[T]{}, err
	}
	paging, from, to, err := pageOf(q, len(entries), len(rows))
	if err != nil {
		return List[T]{}, err
	}
	compare := t.order(q)
	partition(entries, to, compare)
	partition(entries[:to], from, compare)
	page := entries[from:to]
	slices.SortFunc(page, func(a, b entry[R]) int { return compare(&a, &b) })
	return List[T]{paging, Map(slices.Values(page), func(e entry[R]) T { return t.item(e.row) })}, nil
}

// entries returns the rows that match the name of a query.
func (t *table[R, T]) entries(rows []R, q Query) ([]entry[R], error) {
	matches, err := NameFilter(q)
	if err != nil {
		return nil, err
	}
	number, text := t.numbers[q.Sort], t.texts[q.Sort]
	if q.Sort != "" && number == nil && text == nil {
		fields := slices.AppendSeq(slices.Collect(maps.Keys(t.numbers)), maps.Keys(t.texts))
		slices.Sort(fields)
		return nil, errcode.Errorf(errcode.Invalid, "cannot sort by %q; the fields are %v", q.Sort, fields)
	}
	// Each loop is short, so that the processor waits for the memory of many rows at a time.
	entries := make([]entry[R], len(rows))
	for i, row := range rows {
		e := &entries[i]
		e.row = row
		e.vhost, e.name = t.key(row)
	}
	if q.Name != "" && t.labels != nil {
		entries = slices.DeleteFunc(entries, func(e entry[R]) bool { return !slices.ContainsFunc(t.labels(e.row), matches) })
	} else if q.Name != "" {
		entries = slices.DeleteFunc(entries, func(e entry[R]) bool { return !matches(e.name) })
	}
	for i := 0; number != nil && i < len(entries); i++ {
		entries[i].number = number(entries[i].row)
	}
	for i := 0; text != nil && i < len(entries); i++ {
		entries[i].text = text(entries[i].row)
	}
	return entries, nil
}

// order returns the total order of a query. Rows with equal values of the sort field stay in the default order.
func (t *table[R, T]) order(q Query) func(a, b *entry[R]) int {
	byField, byKey := 1, 1
	switch {
	case q.Reverse && q.Sort == "":
		byKey = -1
	case q.Reverse:
		byField = -1
	}
	return func(a, b *entry[R]) int {
		if a.number != b.number {
			return byField * cmp.Compare(a.number, b.number)
		}
		if d := strings.Compare(a.text, b.text); d != 0 {
			return byField * d
		}
		if a.vhost != b.vhost {
			return byKey * strings.Compare(a.vhost, b.vhost)
		}
		if d := strings.Compare(a.name, b.name); d != 0 || t.tie == nil {
			return byKey * d
		}
		return byKey * t.tie(a.row, b.row)
	}
}

// partition reorders s so that s[:k] has its k least elements, in linear time on average (quickselect).
func partition[E any](s []E, k int, compare func(a, b *E) int) {
	pivot := new(E)
	for k > 0 && k < len(s) {
		*pivot = s[rand.IntN(len(s))]
		i, j := 0, len(s)-1
		for i <= j {
			for compare(&s[i], pivot) < 0 {
				i++
			}
			for compare(&s[j], pivot) > 0 {
				j--
			}
			if i <= j {
				s[i], s[j] = s[j], s[i]
				i, j = i+1, j-1
			}
		}
		switch { // s[:j+1] ≤ pivot ≤ s[i:], and what lies between them equals it
		case k <= j:
			s = s[:j+1]
		case k > i:
			s, k = s[i:], k-i
		default:
			return
		}
	}
}

// NameFilter returns a function that reports whether a name matches Query.Name.
func NameFilter(q Query) (func(string) bool, error) {
	if !q.Regex {
		part := strings.ToLower(q.Name)
		return func(name string) bool { return strings.Contains(strings.ToLower(name), part) }, nil
	}
	names, err := pattern.Compile(q.Name)
	if err != nil {
		return nil, errcode.Errorf(errcode.Invalid, "name %v", err)
	}
	return names.Match, nil
}

// pageOf returns the page of a query among filtered items, and the range of its items.
func pageOf(q Query, filtered, total int) (p client.Paging, from, to int, err error) {
	if q.Page < 0 || q.PageSize < 0 {
		return p, 0, 0, errcode.Errorf(errcode.Invalid, "page %d of size %d: neither may be negative", q.Page, q.PageSize)
	}
	p = client.Paging{Page: max(q.Page, 1), PageSize: q.PageSize, Filtered: filtered, Total: total}
	size := max(filtered, 1)
	if q.PageSize > 0 {
		size = min(size, q.PageSize)
	}
	if p.PageCount = (filtered + size - 1) / size; p.Page > p.PageCount {
		return p, 0, 0, nil
	}
	from = (p.Page - 1) * size
	return p, from, min(from+size, filtered), nil
}

// collect returns the items of a list, never nil, for a response that is encoded as a whole.
func collect[T any](c *Caller, l List[T]) ([]T, error) {
	const itemBytes = 1 << 10 // with its JSON
	if err := c.Reserve(int64(l.Filtered)*itemBytes, "a response"); err != nil {
		return nil, err
	}
	return slices.AppendSeq([]T{}, l.Items), nil
}

// Map returns the items of a sequence, each converted when it is yielded.
func Map[S, T any](items iter.Seq[S], convert func(S) T) iter.Seq[T] {
	return func(yield func(T) bool) {
		items(func(item S) bool { return yield(convert(item)) })
	}
}

// itself is the item function of tables whose rows point to their items.
func itself[T any](row *T) T { return *row }
