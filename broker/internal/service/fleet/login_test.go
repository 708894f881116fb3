package fleet_test

import (
	"errors"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// byUserName is a dialect in which the user name is that of a device. The client id "many" can have instances.
type byUserName struct{ fleet.Dialect }

func (byUserName) Login(c auth.Credentials) (dialect.Login, error) {
	if c.ClientID == "wrong" {
		return dialect.Login{}, auth.ErrClientID
	}
	return dialect.Login{Device: c.User, ClientID: "id-" + c.ClientID, Instance: c.ClientID == "many"}, nil
}

func (s *site) addSecret(device string, c registry.Credential) {
	c.Policies = []string{"all"}
	must(s.Registry.Credentials.Create(s.Context(), c.ID, c))
	s.check(s.Registry.Attach(s.Context(), device, c.ID, true))
}

func TestADialectNamesTheDeviceOfALogin(t *testing.T) {
	withSite(t, func(s *site) {
		s.stop()
		s.dialect = byUserName{}
		s.start()
		s.addPolicy("all", "*")
		token, password := registry.NewToken(), must(s.Registry.NewPassword(s.Context(), "chosen"))
		s.addDevice("pump")
		s.addDevice("valve")
		s.addSecret("pump", registry.Credential{ID: registry.Fingerprint([]byte(token)), Status: registry.Active})
		s.addSecret("valve", password)
		logIn := func(device, clientID, password string) (*auth.Access, error) {
			return s.service.LogIn(s.Context(), auth.Credentials{User: device, ClientID: clientID, Password: password})
		}

		if a := must(logIn("pump", "1", token)); a.User() != "device:pump" || a.ClientID() != "id-1" || a.IsInstance() {
			s.Errorf("the pump is %s with the client id %s", a.User(), a.ClientID())
		}
		one, other := must(logIn("valve", "many", "chosen")), must(logIn("valve", "many", "chosen"))
		if !one.IsInstance() || !strings.HasPrefix(one.ClientID(), "id-many:") || one.ClientID() == other.ClientID() {
			s.Errorf("the instances are %s and %s", one.ClientID(), other.ClientID())
		}
		if _, err := logIn("pump", "wrong", token); !errors.Is(err, auth.ErrClientID) {
			s.Errorf("a wrong client id: %v", err)
		}
		for _, c := range [][2]string{{"valve", token}, {"pump", "chosen"}, {"valve", ""}, {"valve", password.ID}, {"nobody", token}} {
			if _, err := logIn(c[0], "1", c[1]); !errors.Is(err, auth.ErrCredentials) {
				s.Errorf("%s with %q: %v", c[0], c[1], err)
			}
		}

		begin := time.Now()
		for range s.service.Hub().Limits().AuthFailuresPerMin + 1 {
			if _, err := logIn("valve", "1", "guess"); err == nil {
				s.Fatal("a wrong password was accepted")
			}
		}
		if time.Since(begin) == 0 {
			s.Error("guesses were not delayed")
		}

		s.check(s.Registry.SetStatus(s.Context(), password.ID, registry.Inactive))
		tick(one)
		if _, err := logIn("valve", "1", "chosen"); err == nil || !one.Withdrawn() {
			s.Errorf("an inactive password: %v, withdrawn %t", err, one.Withdrawn())
		}
	})
}

func TestAGatewayRegistersALimitedNumberOfDevices(t *testing.T) {
	withSite(t, func(s *site) {
		for i := range 2000 {
			name := strconv.Itoa(i)
			must(s.Registry.Devices.Create(s.Context(), name, registry.Device{Name: name, Gateway: "hub"}))
		}
		if err := s.Registry.CheckRoomBehind(s.Context(), "hub"); errcode.CodeOf(err) != errcode.TooMany {
			s.Errorf("a gateway at its limit: %v", err)
		}
		s.check(s.Registry.CheckRoomBehind(s.Context(), "hu"))
		s.check(s.Registry.DeleteDevice(s.Context(), "7", nil))
		s.check(s.Registry.CheckRoomBehind(s.Context(), "hub"))
	})
}
