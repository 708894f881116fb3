package watsoniot

import (
	"context"

	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// idAttribute has the id of a device without its type, for the policies.
const idAttribute = "id"

// policyNames has the policies that tokens get. The dialect creates one that is missing, and never changes one.
var policyNames = map[class]string{ofDevice: "device", ofGateway: "gateway"}

// statementsOf returns the rights of a class. An asterisk could stand for several levels. But Resolve admits only events and commands with as
// many levels as their patterns have.
func statementsOf(k class) []devicepolicy.Statement {
	own := deviceID{"${" + devicepolicy.VariableDeviceType + "}", "${" + devicepolicy.AttributePrefix + idAttribute + "}"}
	of := own
	if k == ofGateway {
		of = deviceID{"*", "*"}
	}
	read := []string{messageTopic(of, ofCommands, "*", "*"), place{toDevices, of, "*"}.String()}
	if k == ofGateway {
		read = append(read, place{messaging, own, "notify"}.String())
	}
	allow := func(resources []string, actions ...devicepolicy.Action) devicepolicy.Statement {
		return devicepolicy.Statement{Actions: actions, Resources: resources}
	}
	return []devicepolicy.Statement{
		allow([]string{string(k) + ":*:${" + devicepolicy.VariableDevice + "}"}, devicepolicy.Connect),
		allow([]string{messageTopic(of, ofEvents, "*", "*"), place{fromDevices, of, "*"}.String()}, devicepolicy.Publish),
		allow(read, devicepolicy.Subscribe, devicepolicy.Receive),
		allow([]string{place{messaging, of, ofCommands + "/*#"}.String()}, devicepolicy.Subscribe),
	}
}

// ensurePolicy returns the name of the policy of a class.
func ensurePolicy(ctx context.Context, r *registry.Registry, k class) (name string, err error) {
	p := registry.Policy{Name: policyNames[k]}
	if _, err = r.Policies.Get(ctx, p.Name); errcode.CodeOf(err) == errcode.NotFound {
		p.Add(statementsOf(k), "")
		_, err = r.Policies.Create(ctx, p.Name, p)
	}
	return p.Name, registry.IgnoreExisting(err)
}
