package fleet_test

import (
	"fmt"
	"strconv"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/lastvalue"
)

func (s *site) expectValues(device, want string) {
	s.Helper()
	var got []string
	for _, v := range must(s.LastValues.Of(s.Context(), device)) {
		got = append(got, fmt.Sprintf("%s=%.8s", v.Name, v.Payload))
	}
	if strings.Join(got, " ") != want {
		s.Errorf("the last values of %s are %q, want %q", device, got, want)
	}
}

func TestLastValuesShareCommitsAndSurviveARestart(t *testing.T) {
	withSite(t, func(s *site) {
		s.addDevice("pump")
		commits := &s.service.Hub().DocumentTotals().Commits
		before := commits.Load()
		for i := range 100 {
			s.LastValues.Note("pump", "n", "text", []byte(strconv.Itoa(i)))
			s.LastValues.Note("stranger", "n", "text", nil)
			s.expectValues("pump", "n="+strconv.Itoa(i))
			time.Sleep(20 * time.Millisecond)
		}
		if n := commits.Load() - before; n < 2 || n > 3 {
			s.Errorf("two seconds of values took %d commits", n)
		}
		s.LastValues.Note("pump", "last", "text", []byte("word"))
		s.stop()
		s.start()
		s.expectValues("pump", "last=word n=99")
		if _, err := s.LastValues.Of(s.Context(), "stranger"); errcode.CodeOf(err) != errcode.NotFound || s.Host.Documents().Len() != 2 {
			s.Errorf("a device that is not registered: %v, and there are %d documents", err, s.Host.Documents().Len())
		}

		s.check(s.Registry.DeleteDevice(s.Context(), "pump", nil))
		s.addDevice("pump")
		s.expectValues("pump", "")
	})
}

func TestLastValuesAreBounded(t *testing.T) {
	withSite(t, func(s *site) {
		s.addDevice("pump")
		for i := range lastvalue.MaxNames + 10 {
			s.LastValues.Note("pump", strconv.Itoa(100+i), "text", nil)
			time.Sleep(100 * time.Millisecond)
		}
		if all := must(s.LastValues.Of(s.Context(), "pump")); len(all) != lastvalue.MaxNames || all[0].Name != "110" {
			s.Errorf("there are %d values, from %s on", len(all), all[0].Name)
		}
		large := []byte(strings.Repeat("x", 128<<10))
		for _, name := range []string{"one", "two"} {
			s.LastValues.Note("pump", name, "text", large)
			time.Sleep(2 * time.Second)
		}
		s.expectValues("pump", "two=xxxxxxxx")

		s.stopRunner()
		synctest.Wait()
		for i := range 300 {
			s.LastValues.Note(strconv.Itoa(i), "n", "text", large)
		}
		if n := s.service.LastValues.Dropped.Load(); n < 40 || n > 50 {
			s.Errorf("%d values were dropped", n)
		}
	})
}
