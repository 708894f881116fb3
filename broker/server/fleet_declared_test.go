package server

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/definitions"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestDeclaredFleetReturnsFromDefinitions(t *testing.T) {
	const (
		connect  = `{"Effect":"Allow","Action":"iot:Connect","Resource":"*"}`
		template = `{"Resources":{"c":{"Type":"AWS::IoT::Certificate","Properties":{"CertificateId":{"Ref":"AWS::IoT::Certificate::Id"}}}}}`
	)
	withFleet := func(c *config.Config) {
		c.Listeners = append(c.Listeners, "iot://127.0.0.1:0")
		c.Fleets = []config.Fleet{{VirtualHost: "meters", Dialect: config.DialectAWSIoT}}
	}
	b, token := startManaged(t, withFleet), registry.NewToken()
	wish := func(kind object.Kind, name string, spec any) object.Change {
		return object.Change{Object: must(object.New(kind, "meters", name, spec))}
	}
	results := must(b.root.Apply(t.Context(), client.ApplyRequest{Changes: []object.Change{
		wish(object.KindDevicePolicy, "bad", object.DevicePolicySpec{Document: `{"Statement":[` + connect + `,{"Effect":"Maybe"}]}`}),
		wish(object.KindProvisioningTemplate, "bad", object.ProvisioningTemplateSpec{Body: "{}"}),
		wish(object.KindDevicePolicy, "p", object.DevicePolicySpec{Document: `{"Statement":` + connect + `}`}),
		wish(object.KindProvisioningTemplate, "t", object.ProvisioningTemplateSpec{Body: template}),
		wish(object.KindDeviceGroup, "g", object.DeviceGroupSpec{Policies: []string{"p"}}),
		wish(object.KindDevice, "d", object.DeviceSpec{Groups: []string{"g"}, DeviceCredential: object.DeviceCredential{Token: token}}),
		{Object: must(object.New(object.KindVirtualHost, "", "meters", object.VirtualHostSpec{}))},
	}})).Results
	equal(t, "the refused statement", strings.Contains(results[0].Message, "statement 2"), true)
	equal(t, "the refused template", results[1].Reason, object.ReasonInvalid)
	for _, r := range results[2:] {
		equal(t, r.Key.String()+r.Message, r.Outcome, object.Created)
	}

	all, _ := b.hub.Catalog().List("", "")
	file := filepath.Join(t.TempDir(), "definitions.json")
	check(t, os.WriteFile(file, must(definitions.Export(all, "", "test")), 0o600))
	b = startManaged(t, withFleet, func(c *config.Config) { c.Definitions = file })
	r := must(b.fleets.In("meters")).Registry
	equal(t, "the login", must(r.Admit(t.Context(), auth.Credentials{Password: token})).Name, "d")
	equal(t, "the template", must(r.Templates.Get(t.Context(), "t")).Versions[0].Body, template)

	// The administrator has no permission in the virtual host.
	equal(t, "members", must(b.root.DeviceGroup(t.Context(), "meters", "g")).Members, 1)
	if err := b.root.DeleteDeviceGroup(t.Context(), "meters", "g"); err == nil {
		t.Error("a declared group was deleted with its member")
	}
	check(t, b.root.DeleteDevice(t.Context(), "meters", "d", client.DeviceDeletion{Credentials: true}))
	check(t, b.root.DeleteDeviceGroup(t.Context(), "meters", "g"))
	equal(t, "declared devices", len(b.hub.Catalog().In("meters", object.KindDevice)), 0)
}
