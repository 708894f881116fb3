package fleet_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/devicedoc"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/job"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
	"github.com/turnstone-mq/turnstone/broker/object"
)

const (
	allowAll = `{"statements":[{"actions":["connect"],"resources":["*"]}]}`
	token    = "tsd_AAAAAAAAAAAAAAAAAAAAAAAAAA"
)

func wish(kind object.Kind, name, spec string) object.Change {
	return object.Change{Object: object.Object{Key: object.Key{Kind: kind, VirtualHost: "/", Name: name}, Ref: "ns/" + name, Spec: json.RawMessage(spec)}}
}

func ending(kind object.Kind, name string, how object.Deletion) object.Change {
	c := wish(kind, name, "{}")
	c.Delete = how
	return c
}

// declare applies changes, first in a dry run, and checks the outcome or the reason of each.
func (s *site) declare(want string, changes ...object.Change) (results []object.Result) {
	s.Helper()
	for _, dryRun := range []bool{true, false} {
		results = must(s.service.Hub().Apply(s.Context(), "operator", changes, hub.ApplyOptions{DryRun: dryRun}))
		var got []string
		for _, r := range results {
			if r.Reason == "" {
				got = append(got, string(r.Outcome))
			} else {
				got = append(got, string(r.Reason))
			}
		}
		if strings.Join(got, " ") != want {
			s.Fatalf("dry run %v: want %s, got %+v", dryRun, want, results)
		}
	}
	return results
}

func (s *site) declarePump() {
	s.Helper()
	s.declare("created created created created",
		wish(object.KindDevice, "pump", `{"type":"t","groups":["g"],"token":"`+token+`"}`), wish(object.KindDeviceGroup, "g", `{"parent":"top"}`),
		wish(object.KindDeviceGroup, "top", `{"policies":["p"]}`), wish(object.KindDevicePolicy, "p", allowAll))
}

func (s *site) expectLogin(c auth.Credentials, admitted bool) {
	s.Helper()
	if _, err := s.Registry.Admit(s.Context(), c); (err == nil) != admitted {
		s.Fatalf("want admitted %v, got %v", admitted, err)
	}
}

func (s *site) membersOf(group string) (names []string) {
	for name, err := range s.Registry.Members(s.Context(), group, "") {
		s.check(err)
		names = append(names, name)
	}
	return names
}

func TestDeclaredDeviceLogsInUntilItsCredentialEnds(t *testing.T) {
	withSite(t, func(s *site) {
		s.declarePump()
		s.stop()
		s.start()
		first, second := auth.Credentials{Password: token}, auth.Credentials{Password: token + "B"}
		s.expectLogin(first, true)
		stored, _ := s.service.Hub().Catalog().Get(wish(object.KindDevice, "pump", "").Key)
		if strings.Contains(string(stored.Spec), token) {
			s.Errorf("the catalogue has the token: %s", stored.Spec)
		}
		s.declare("unchanged", wish(object.KindDevice, "pump", `{"type":"t","groups":["g"]}`))
		s.declare("updated", wish(object.KindDevice, "pump", `{"groups":["g"],"token":"`+second.Password+`"}`))
		s.expectLogin(first, false)
		s.expectLogin(second, true)
		s.declare("updated", wish(object.KindDevicePolicy, "p", `{"statements":[{"actions":["publish"],"resources":["t"]}]}`))
		if d := must(s.Registry.Admit(s.Context(), second)); d.Name != "pump" || d.Grants[0].Pattern != "t" {
			s.Errorf("after a change of the policy: %+v", d)
		}
		s.declare("updated", wish(object.KindDevice, "pump", `{"groups":["g"],"disabled":true}`))
		s.expectLogin(second, false)
	})
}

func TestDeclarationsAreChecked(t *testing.T) {
	withSite(t, func(s *site) {
		s.declarePump()
		for want, c := range map[string]object.Change{
			"Invalid statement 2":         wish(object.KindDevicePolicy, "x", `{"statements":[{"actions":["connect"],"resources":["*"]},{"actions":["fly"],"resources":["*"]}]}`),
			"Invalid needs statements":    wish(object.KindDevicePolicy, "x", `{}`),
			"Invalid unknown field":       wish(object.KindDevice, "x", `{"colour":1}`),
			"Invalid 1 to 128":            wish(object.KindDevice, "a/b", `{}`),
			"Invalid random characters":   wish(object.KindDevice, "x", `{"token":"tsd_short"}`),
			"Invalid -----BEGIN":          wish(object.KindDevice, "x", `{"certificate":"none"}`),
			"Invalid is not that of":      wish(object.KindDevice, "x", `{"token":"`+token+`"}`),
			"Invalid its own ancestor":    wish(object.KindDeviceGroup, "top", `{"parent":"g"}`),
			"Missing DeviceGroup \"no\"":  wish(object.KindDevice, "x", `{"groups":["no"]}`),
			"Missing DevicePolicy \"no\"": wish(object.KindDeviceGroup, "x", `{"policies":["no"]}`),
			"Missing dialect":             wish(object.KindProvisioningTemplate, "x", `{"body":"{}"}`),
			"InUse is still attached":     ending(object.KindDevicePolicy, "p", object.DeleteIfUnused),
			"InUse has devices":           ending(object.KindDeviceGroup, "g", object.DeleteIfUnused),
		} {
			reason, text, _ := strings.Cut(want, " ")
			if r := s.declare(reason, c)[0]; !strings.Contains(r.Message, text) {
				s.Errorf("want %s, got %s", text, r.Message)
			}
		}
		s.declare("Missing Invalid", wish(object.KindDeviceGroup, "x", `{"policies":["y"]}`), wish(object.KindDevicePolicy, "y", `{}`))
		s.declare("Invalid Invalid", wish(object.KindDeviceGroup, "x", `{"parent":"y"}`), wish(object.KindDeviceGroup, "y", `{"parent":"x"}`))
	})
}

func TestRegistryCannotChangeWhatIsDeclared(t *testing.T) {
	withSite(t, func(s *site) {
		s.declarePump()
		s.addGroup("plain", "")
		s.declare("created", wish(object.KindDevice, "z", `{"groups":["plain"]}`))
		s.addDevice("a", "g", "plain")
		other, _ := s.addCertificate("a")
		must(s.Documents.Write(s.Context(), devicedoc.Edit{Target: devicedoc.Target{Device: "z"}, Patch: []byte("{}")}))
		ctx, r, id := s.Context(), s.Registry, registry.Fingerprint([]byte(token))
		for i, err := range []error{
			r.Leave(ctx, "pump", "g"), r.SetStatus(ctx, id, registry.Revoked), r.Attach(ctx, "pump", other, false), r.Attach(ctx, "a", id, false),
			r.Detach(ctx, "pump", id), r.DeleteDevice(ctx, "z", nil), r.DeleteGroup(ctx, "g", nil), r.DeleteGroup(ctx, "plain", nil), r.Policies.Delete(ctx, "p", nil),
		} {
			if errcode.CodeOf(err) != errcode.Precondition || !strings.Contains(err.Error(), `declared by "operator"`) {
				s.Errorf("change %d: %v", i, err)
			}
		}
		if got := fmt.Sprint(s.membersOf("g"), s.membersOf("plain"), must(r.Credentials.Get(ctx, other)).Devices); got != "[a pump] [a z] [a]" {
			s.Errorf("the refused changes have left %s", got)
		}
		must(s.Documents.Get(ctx, devicedoc.Target{Device: "z"}))
	})
}

func TestAdoptedCredentialDoesNotReturn(t *testing.T) {
	withSite(t, func(s *site) {
		s.addPolicy("p", "*")
		s.addGroup("old", "")
		s.addDevice("a", "old")
		id, login := s.addCertificate("a", "p")
		s.declare("Invalid", wish(object.KindDevice, "a", `{"token":"`+token+`"}`))
		c := wish(object.KindDevice, "a", fmt.Sprintf(`{"policies":["p"],"certificate":%q}`, must(s.Registry.Credentials.Get(s.Context(), id)).PEM()))
		s.declare("Differs", c)
		c.Adopt = object.AdoptUnowned
		if r := s.declare("updated", c)[0]; !r.Adopted || s.membersOf("old") != nil {
			s.Errorf("%+v; the former group has %v", r, s.membersOf("old"))
		}
		s.expectLogin(login, true)
		s.declare("deleted", ending(object.KindDevice, "a", object.DeleteIfEmpty))
		s.expectLogin(login, false)
		if d := must(s.Registry.Devices.Peek("a")); d != nil || s.membersOf("old") != nil {
			s.Errorf("the former device has returned: %+v", d)
		}
	})
}

func TestDeletedDeviceKeepsItsDataUnlessTold(t *testing.T) {
	withSite(t, func(s *site) {
		s.declarePump()
		shadow := devicedoc.Target{Device: "pump"}
		must(s.Documents.Write(s.Context(), devicedoc.Edit{Target: shadow, Patch: []byte("{}")}))
		must(s.Jobs.Create(s.Context(), job.Job{ID: "j", Document: "{}", Groups: []string{"top"}}))
		const data = "1 document, 1 execution of a job"
		if r := s.declare("deleted", ending(object.KindDevice, "pump", object.DeleteIfEmpty))[0]; !strings.HasSuffix(r.Warning, data) {
			s.Errorf("%+v", r)
		}
		s.expectLogin(auth.Credentials{Password: token}, false)
		must(s.Registry.Devices.Get(s.Context(), "pump"))

		s.declare("updated", wish(object.KindDevice, "pump", `{"type":"t","groups":["g"],"policies":["p"],"token":"`+token+`"}`))
		s.expectLogin(auth.Credentials{Password: token}, true)
		if r := s.declare("deleted", ending(object.KindDevice, "pump", object.DeleteAlways))[0]; r.Data.String() != data {
			s.Errorf("%+v", r)
		}
		if names := must(s.Documents.Names(s.Context(), "pump")); len(names) > 0 || must(s.Registry.Devices.Peek("pump")) != nil {
			s.Errorf("the device or its documents %q remain", names)
		}
	})
}

func TestListsMergeDeclaredAndStoredDevices(t *testing.T) {
	withSite(t, func(s *site) {
		s.addGroup("g", "")
		var want []string
		var changes []object.Change
		for i := range 300 {
			name := fmt.Sprintf("d%03d", i)
			want = append(want, name)
			if i%3 != 0 {
				s.addDevice(name, "g")
			}
			if i%3 != 1 {
				changes = append(changes, wish(object.KindDevice, name, `{"groups":["g"]}`))
			}
		}
		s.declare(strings.TrimSpace(strings.Repeat("created updated ", 100)), changes...)
		if got := s.membersOf("g"); !slices.Equal(got, want) {
			s.Errorf("the members are %v", got)
		}
		if r := s.deleteIfEmpty(); r.Data.String() != "100 devices, 1 device group" {
			s.Errorf("%+v", r)
		}
	})
}
