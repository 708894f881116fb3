package cli

import (
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
)

func TestHistory(t *testing.T) {
	s := newScenario(t)
	api, tank := s.api("guest", "guest"), client.SeriesKey{Name: "tank/ä"}
	hour := time.Now().Add(-2 * time.Hour).Truncate(time.Hour).UTC()
	ids, err := api.AppendPoints(t.Context(), tank, client.Point{Time: hour, Value: "1.25"}, client.Point{Time: hour.Add(time.Minute), Value: "2"})
	s.check(err)
	expect(t, 0, "appended point", "history", "append", tank.Name, "full", "--attribute", "by=hand")
	expect(t, 0, "appended point", "history", "append", "tank0", "1", "--at", "2d")
	expect(t, 1, "older than the retention", "history", "append", "tank0", "1", "--at", "31d")

	expect(t, 0, "tank/ä\ntank0\n", "history", "-o", "name")
	expect(t, 0, "no series found", "history", "--prefix", "tank/b")
	expect(t, 0, "tank/ä", "history", "--prefix", "tank/")
	expect(t, 0, "VALUE,ATTRIBUTES\nfull,by=hand\n2,\n1.25,\n", "history", "points", tank.Name, "--columns", "value,attributes", "-o", "csv")
	expect(t, 0, ids[1], "history", "points", tank.Name, "--oldest-first", "--after", ids[0], "--limit", "1")
	expect(t, 0, "no points found", "history", "points", tank.Name, "--to", "1d")
	expect(t, 0, hour.Format(time.RFC3339)+",2,1.625,1.25,2,3.25,2\n", "history", "intervals", tank.Name, "--from", "1d", "-o", "csv")

	s.check(api.ReplacePoint(t.Context(), tank, client.Point{ID: ids[0], Value: "one"}))
	if p, err := api.Point(t.Context(), tank, ids[0]); err != nil || p.Value != "one" || !p.Time.Equal(hour) {
		t.Errorf("the replaced point is %+v: %v", p, err)
	}
	if err := api.ReplacePoint(t.Context(), tank, client.Point{ID: ids[0], Time: time.Now()}); err == nil || !strings.Contains(err.Error(), "cannot change") {
		t.Errorf("another time gives %v", err)
	}
	expect(t, 0, "deleted point", "history", "delete-points", tank.Name, ids[1])
	expect(t, 1, "has no point", "history", "delete-points", tank.Name, ids[1])

	expect(t, 0, "updated series", "history", "keep", tank.Name, "--max-points", "1")
	expect(t, 0, "updated series", "history", "keep", tank.Name, "--max-age", "90d")
	if got, err := api.Series(t.Context(), tank); err != nil || got.Points != 1 || got.Retention != (client.Retention{MaxAgeSeconds: 90 * 86400, MaxPoints: 1, MaxBytes: 64 << 20}) {
		t.Errorf("the series is %+v: %v", got, err)
	}
	expect(t, 0, "full", "history", "show", tank.Name)
	expect(t, 0, "deleted series", "history", "delete", tank.Name)
	expect(t, 1, "there is no series", "history", "show", tank.Name)
}
