package fleet_test

import (
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/devicedoc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/history"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/job"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func (s *site) deleteIfEmpty() object.Result {
	c := object.Change{Object: object.Object{Key: object.Key{Kind: object.KindVirtualHost, Name: "/"}}, Delete: object.DeleteIfEmpty}
	return must(s.service.Hub().Apply(s.Context(), "", []object.Change{c}, hub.ApplyOptions{}))[0]
}

func TestFleetKeepsItsVirtualHost(t *testing.T) {
	withSite(t, func(s *site) {
		s.addPolicy("p", "*")
		s.addGroup("top", "", "p")
		s.addGroup("g", "top")
		must(s.Registry.Types.Create(s.Context(), "t", registry.Type{Name: "t"}))
		must(s.Registry.Devices.Create(s.Context(), "a", registry.Device{Name: "a", Type: "t", Groups: []string{"g"}}))
		s.addCertificate("a", "p")
		must(s.Documents.Write(s.Context(), devicedoc.Edit{Target: devicedoc.Target{Device: "a"}, Patch: []byte("{}")}))
		must(s.Jobs.Create(s.Context(), job.Job{ID: "j", Document: "{}", Devices: []string{"a"}}))
		must(s.History.Append(s.Context(), history.Append{Key: "k", Points: []history.Point{{Value: "1"}}}))
		const want = "1 device, 1 credential, 1 device policy, 2 device groups, 1 device type, 1 document, 1 job, 1 execution of a job, 1 series of history"
		if r := s.deleteIfEmpty(); r.Reason != object.ReasonNotEmpty || r.Data.String() != want || !strings.HasSuffix(r.Message, want) {
			s.Errorf("%+v", r)
		}
	})
}

func TestDeletedDocumentIsNoData(t *testing.T) {
	withSite(t, func(s *site) {
		e := devicedoc.Edit{Target: devicedoc.Target{Device: "a"}, Patch: []byte("{}")}
		must(s.Documents.Write(s.Context(), e))
		must(s.Documents.Delete(s.Context(), e))
		if r := s.deleteIfEmpty(); r.Outcome != object.Deleted {
			s.Errorf("%+v", r)
		}
	})
}
