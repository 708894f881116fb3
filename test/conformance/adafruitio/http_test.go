package adafruitio_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

// pythonFeed and pythonValue are bodies of the Python library, which sends all fields.
const (
	pythonFeed = `{"feed": {"name": %q, "key": null, "description": null, "unit_type": null, "unit_symbol": null, "history": "ON",
		"visibility": "Private", "license": null, "status_notify": null, "status_timeout": null}}`
	pythonValue = `{"created_epoch": null, "created_at": null, "updated_at": null, "value": %v, "completed_at": null, "feed_id": null,
		"expiration": null, "position": null, "id": null, "lat": null, "lon": null, "ele": null}`
)

func feedRequests(s *site) {
	s.ask("GET feeds/counter", "").fails(http.StatusNotFound, "counter")
	s.ask("POST feeds", "name=Counter").has(http.StatusCreated, `{"name": "Counter", "key": "counter", "last_value": null}`) // Arduino
	s.ask("POST feeds/", fmt.Sprintf(pythonFeed, "Living Room")).has(http.StatusCreated, `{"key": "living-room", "history": true}`)
	s.ask("POST feeds", `{"name": "photo", "description": "<door>", "license": null}`).has(http.StatusCreated, `{"description": "<door>"}`) // CircuitPython
	s.ask("POST feeds", "feed[name]=counter").fails(http.StatusUnprocessableEntity, "exists already")

	s.ask("PUT feeds/photo", `{"feed": {"history": false, "unit_symbol": "px"}}`).ok(`{"history": false, "unit_symbol": "px", "description": "<door>"}`)
	for _, value := range []string{"1", "2"} {
		s.ask("POST feeds/photo/data", "value="+value).ok("{}")
		s.ask("POST feeds/Counter/data", "value="+value).ok("{}")
	}
	s.ask("GET feeds/photo/data", "").ok(`[{"value": "2"}]`)
	s.ask("GET feeds/counter/details", "").ok(`{"details": {"data": {"count": 2, "first": {"value": "1"}, "last": {"value": "2"}}}}`)
	s.ask("GET feeds", "").ok(`[{"key": "counter", "last_value": "2"}, {"key": "living-room"}, {"key": "photo"}]`)

	s.ask("DELETE feeds/counter", "").ok(`{"key": "counter"}`)
	for _, request := range []string{"DELETE feeds/counter", "GET feeds/counter/data", "GET feeds/counter/data/last", "PUT feeds/counter"} {
		s.ask(request, "").fails(http.StatusNotFound, "counter")
	}
}

func dataRequests(s *site) {
	earlier := time.Now().Add(-time.Hour).UTC().Truncate(time.Second)
	id := s.ask("POST feeds/a/data", fmt.Sprintf(pythonValue, 2)).ok(`{"value": "2", "feed_key": "a", "lat": null}`).id()
	s.ask("POST feeds/a/data", fmt.Sprintf(`{"value": 1, "lat": 40.5, "lon": "-74", "ele": 6, "created_at": %q}`, earlier.Format(time.RFC3339))).
		ok(fmt.Sprintf(`{"lat": 40.5, "lon": -74, "ele": 6, "created_at": %q, "created_epoch": %d}`, earlier.Format(time.RFC3339), earlier.Unix()))
	s.ask("POST feeds/a/data/batch", fmt.Sprintf(`{"data": [`+pythonValue+`, `+pythonValue+`]}`, 3, `"four"`)).ok(`[{"value": "3"}, {"value": "four"}]`)
	s.ask("POST feeds/a/data", `{"datum": {"value": "5,0", "lat": 1, "lon": 2}}`).ok(`{"value": "5,0"}`)

	s.ask("GET feeds/a/data", "").ok(`[{"value": "5,0"}, {"value": "four"}, {"value": "3"}, {"value": "2"}, {"value": "1"}]`)
	s.ask("GET feeds/a/data/first", "").ok(`{"value": "1"}`)
	if r := s.ask("GET feeds/a/data/retain", ""); r.status != http.StatusOK || string(r.body) != "\"5,0\",1,2,\n" {
		s.Errorf("retain gives %d %q", r.status, r.body)
	}
	s.ask("PUT feeds/a/data/"+id, `{"value": "two"}`).ok(fmt.Sprintf(`{"id": %q, "value": "two"}`, id))
	s.ask("GET feeds/a/data/"+id, "").ok(`{"value": "two"}`)
	s.ask("DELETE feeds/a/data/"+id, "").ok(`{"value": "two"}`)
	s.ask("GET feeds/a/data/"+id, "").fails(http.StatusNotFound, id)

	s.ask("GET feeds/a/data/previous", "").fails(http.StatusNotFound, "no previous")
	for _, value := range []string{"1", "3", "four", "5,0"} {
		s.ask("GET feeds/a/data/next", "").ok(fmt.Sprintf(`{"value": %q}`, value))
		s.ask("GET feeds/a/data/previous", "").ok(fmt.Sprintf(`{"value": %q}`, value))
	}
	s.ask("GET feeds/a/data/next", "").fails(http.StatusNotFound, "no unread")

	const curlForm = "--part\r\nContent-Disposition: form-data; name=\"value\"\r\n\r\n42\r\n--part--\r\n"
	s.ask("POST feeds/a/data", curlForm).ok(`{"value": "42"}`)
	s.ask("POST feeds/a/data", curlForm[:20]).fails(http.StatusUnprocessableEntity, "JSON or a form")
}

// batch sends the values from 0 on to a feed, at a step of time.
func (s *site) batch(feed string, n int, begin time.Time, step time.Duration) {
	s.Helper()
	var values []string
	for i := range n {
		if values = append(values, fmt.Sprintf(`{"value": %d, "created_at": %q}`, i, begin.Add(time.Duration(i)*step).Format(time.RFC3339))); len(values) == 1000 || i == n-1 {
			if r := s.ask("POST feeds/"+feed+"/data/batch", "["+strings.Join(values, ",")+"]"); r.status != http.StatusOK {
				s.Fatalf("a batch gives %d %s", r.status, r.body)
			}
			values = nil
		}
	}
}

func pages(s *site) {
	const total = 2500
	begin := time.Now().Add(-time.Hour).UTC().Truncate(time.Second)
	b := s.connect("~/f/a")
	s.batch("a", total, begin, 100*time.Millisecond) // ten have the same second
	for i := range total {
		if got := b.next(); got != s.own("~/f/a=")+strconv.Itoa(i) {
			s.Fatalf("message %d is %s", i, got)
		}
	}
	between := "&start_time=" + begin.Add(10*time.Second).Format(time.RFC3339) + "&end_time=" + begin.Add(20*time.Second).Format(time.RFC3339)
	nextLink := regexp.MustCompile(`rel="next", <(.+?)>`) // as the Python library finds it
	for query, want := range map[string]struct{ pages, newest, count int }{"limit=5000": {3, total - 1, total}, "limit=30" + between: {4, 199, 100}} {
		pages, next := 0, want.newest
		for link := []string{"", "feeds/a/data?" + query}; link != nil; pages++ {
			var page []struct{ Value string }
			r := s.ask("GET "+link[1], "")
			process.Check(s, json.Unmarshal(r.body, &page))
			for _, d := range page {
				if next--; d.Value != strconv.Itoa(next+1) {
					s.Fatalf("%s: got %s, want %d", query, d.Value, next+1)
				}
			}
			wantTotal := strconv.Itoa(want.count)
			if pages > 0 && strings.HasSuffix(query, between) {
				wantTotal = "" // a range is counted once
			}
			if h := r.header; h.Get("Link") == "" || h.Get("X-Pagination-Count") != strconv.Itoa(len(page)) || h.Get("X-Pagination-Total") != wantTotal {
				s.Errorf("%s: a page of %d has the header %v", query, len(page), h)
			}
			link = nextLink.FindStringSubmatch(r.header.Get("Link"))
		}
		if pages != want.pages || want.newest-next != want.count {
			s.Errorf("%s: %d values on %d pages, want %+v", query, want.newest-next, pages, want)
		}
	}
}

func charts(s *site) {
	begin := time.Now().Add(-3 * time.Hour).UTC().Truncate(time.Hour)
	s.batch("a", 8, begin, 15*time.Minute)
	s.ask("POST feeds/a/data", fmt.Sprintf(`{"value": "text", "created_at": %q}`, begin.Format(time.RFC3339))).ok("{}")
	for field, want := range map[string][2]string{"avg": {"1.5", "5.5"}, "sum": {"6", "22"}, "min": {"0", "4"}, "max": {"3", "7"}, "val": {"3", "7"}, "val_count": {"5", "4"}} {
		s.ask("GET feeds/a/data/chart?hours=6&resolution=60&field="+field, "").ok(fmt.Sprintf(
			`{"feed": {"key": "a"}, "parameters": {"hours": 6, "resolution": 60}, "columns": ["date", %q], "data": [[%q, %q], [%q, %q]]}`,
			field, begin.Format(time.RFC3339), want[0], begin.Add(time.Hour).Format(time.RFC3339), want[1]))
	}
	s.ask("GET feeds/a/data/chart?hours=720", "").ok(`{"parameters": {"resolution": 120, "field": "avg"}}`)
	s.ask("GET feeds/a/data/chart?hours=1", "").ok(`{"parameters": {"resolution": 1}, "data": []}`)
	s.ask("GET feeds/a/data/chart?raw=true&start_time="+begin.Add(90*time.Minute).Format(time.RFC3339), "").ok(`{"columns": ["date", "value"], "data": [["…", "6"], ["…", "7"]]}`)
}

func groupRequests(s *site) {
	b := s.connect("~/g/shed")
	s.ask("POST groups/", `{"name": "Shed", "key": null, "description": null, "feeds": null, "id": null}`).has(http.StatusCreated, `{"key": "shed", "name": "Shed", "feeds": []}`)
	s.ask("POST groups", "name=shed").fails(http.StatusUnprocessableEntity, "exists already")
	s.ask("POST /api/v2/~//groups/shed/feeds", fmt.Sprintf(pythonFeed, "temp")).has(http.StatusCreated, `{"key": "shed.temp", "name": "temp"}`)
	s.ask("POST feeds", "name=wind").has(http.StatusCreated, "{}")
	s.ask("POST groups/shed/add", `{"feed_key": "wind"}`).ok(`{"key": "wind"}`)

	s.ask("POST groups/shed/data", `{"feeds": [{"key": "temp", "value": 20}, {"key": "wind", "value": "3"}]}`).
		ok(`[{"feed_key": "shed.temp", "value": "20"}, {"feed_key": "wind", "value": "3"}]`)
	b.expect(`~/g/shed={"feeds":{"temp":"20","wind":"3"}}`)
	s.ask("POST feeds/wind/data", "value=4").ok("{}")
	b.expect(`~/g/shed={"feeds":{"wind":"4"}}`)
	s.ask("POST groups/shed/feeds/temp/data", "value=21").ok(`{"feed_key": "shed.temp"}`)
	b.expect(`~/g/shed={"feeds":{"temp":"21"}}`)

	s.ask("POST feeds/yard.light/data", "value=on").ok("{}")
	s.ask("PUT groups/yard", `{"description": "outside"}`).ok(`{"description": "outside"}`)
	s.ask("GET groups/", "").ok(`[{"key": "shed", "feeds": [{"last_value": "21"}, {"last_value": "4"}]}, {"key": "yard", "description": "outside"}]`)
	s.ask("POST groups/yard/add?feed_key=wind", "").ok("{}")
	s.ask("POST groups/yard/remove?feed_key=wind", "").ok("{}")
	s.ask("GET groups/yard/feeds", "").ok(`[{"key": "yard.light"}]`)
	s.ask("DELETE groups/shed", "").ok(`{"key": "shed"}`)
	s.ask("GET groups/shed", "").fails(http.StatusNotFound, "shed")
	s.ask("GET feeds", "").ok(`[{"key": "wind"}, {"key": "yard.light"}]`)
}

func refusedRequests(s *site) {
	id := s.ask("POST feeds/a/data", "value=1").id()
	for _, c := range [][3]string{
		{"POST feeds/a/data", `{"lat": 1}`, "a value is required"},
		{"POST feeds/a/data", `{"value": `, "cannot use the body"},
		{"POST feeds/a/data", `{"value": 1, "lat": "NaN"}`, "lat must be a number"},
		{"POST feeds/a/data", `{"value": 1, "created_at": "yesterday"}`, "created_at must be a time"},
		{"POST feeds/a/data/batch", `[{"value": 2}, {"value": 3, "created_at": "2001-01-01"}]`, "older than the retention"},
		{"POST feeds/a/data/batch", `{"data": 1}`, "cannot be of the type number"},
		{"POST feeds/a/data/batch", "[" + strings.Repeat(`{"value": 1},`, 1000) + "{}]", "at most 1000"},
		{"POST feeds/a%2Fb/data", "value=1", "a key must have"},
		{"POST feeds", `{"name": "b", "visibility": "public"}`, "cannot be shared"},
		{"POST feeds", `{"name": "b", "description": "` + strings.Repeat("x", 3000) + `"}`, "at most 2048 bytes"},
		{"PUT feeds/a", `{"key": "b"}`, "cannot change"},
		{"PUT feeds/a/data/" + id, `{"created_at": "2001-01-01"}`, "cannot change"},
		{"POST groups/g/data", `{"feeds": [{"key": "a", "value": 1}, {"key": "a", "value": 2}]}`, "twice"},
		{"GET feeds/a/data?limit=0", "", "limit must be"},
		{"GET feeds/a/data?before=x", "", "not the id"},
		{"GET feeds/a/data/chart?resolution=7", "", "resolution must be"},
		{"GET feeds/a/data/chart?field=median", "", "field must be"},
	} {
		s.ask(c[0], c[1]).fails(http.StatusUnprocessableEntity, c[2])
	}
	s.ask("GET dashboards", "").fails(http.StatusNotFound, "does not serve")
	s.ask("GET feeds", "").ok(`[{"key": "a", "last_value": "1"}]`)
}

func reusedName(s *site) {
	const feed = "GET feeds/diary"
	replace := func(tags ...string) {
		s.apply(change(object.KindUser, "", s.user, object.UserSpec{Password: key, Tags: tags}), change(object.KindPermission, "/", s.user, object.PermissionSpec{Write: ".*", Read: ".*"}))
	}
	s.ask("POST feeds/diary/data", "value=private").ok(`{"value": "private"}`)
	s.apply(object.Change{Object: object.Object{Key: object.Key{Kind: object.KindUser, Name: s.user}}, Delete: object.DeleteAlways})
	replace()
	s.ask(feed, "").fails(http.StatusForbidden, "a former user")
	s.ask("POST inherit", "").fails(http.StatusForbidden, "a former user")
	replace("policymaker")
	s.ask("POST inherit", "").ok("{}")
	replace()
	s.ask(feed, "").ok(`{"last_value": "private"}`)
}
