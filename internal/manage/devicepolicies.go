package manage

import (
	"cmp"
	"context"
	"encoding/json"
	"net/http"
	"strings"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/internal/spec"
)

var devicePolicyTable = layout[client.DevicePolicy]{
	columns: "NAME REVISION MODIFIED", key: "NAME",
	row: func(p client.DevicePolicy) []any { return []any{p.Name, p.Revision, p.Modified} },
}

var statementTable = layout[client.Statement]{
	columns: "EFFECT ACTIONS RESOURCES CONDITIONS",
	row: func(s client.Statement) []any {
		effect, conditions := "allow", ""
		if s.Deny {
			effect = "deny"
		}
		if len(s.Conditions) > 0 {
			conditions = argumentText(s.Conditions)
		}
		return []any{effect, s.Actions, s.Resources, conditions}
	},
}

var devicePolicyNames = pager[client.DevicePolicy]((*client.Client).ListDevicePolicies).names(func(p client.DevicePolicy) string { return p.Name })

func devicePolicies() verb {
	list := &fleetList[client.DevicePolicy]{layout: devicePolicyTable, noun: "device policies", from: (*client.Client).ListDevicePolicies, filters: byPrefix}
	remove := deleteFromFleet(verb{use: "delete POLICY...", short: "Delete policies that no credential and no group has", complete: []completer{devicePolicyNames}},
		"device policy", func(ctx context.Context, c *call, name string) error {
			return c.Client.DeleteDevicePolicy(ctx, c.vhost(), name)
		})
	return subject("device-policies", "List, show, set and delete the policies of devices", list.verb(), showDevicePolicy(), setDevicePolicy(), remove)
}

func showDevicePolicy() verb {
	var onlySpec bool
	return verb{
		use: "show POLICY", short: "Show the statements of a policy, and the text from which a dialect has translated them", complete: []completer{devicePolicyNames},
		example: "  turnstone device-policies show own-topics --spec > pumps.json\n  turnstone device-policies set pumps --file pumps.json",
		flags: func(set *pflag.FlagSet) {
			set.BoolVar(&onlySpec, "spec", false, `print only the spec, as "set" takes it`)
		},
		run: withNamed((*client.Client).DevicePolicy, func(_ context.Context, c *call, p client.DevicePolicy) error {
			if onlySpec {
				text, err := json.Marshal(client.DevicePolicySpec{Statements: p.Statements})
				return cmp.Or(err, c.indented(text))
			}
			err := c.describe(p, field{"Policy", p.Name}, field{"Vhost", c.vhost()}, field{"Revision", p.Revision}, field{"Modified", p.Modified})
			if err = cmp.Or(err, statementTable.section(c.printer, "Statements", p.Statements)); err != nil || p.Source == "" || c.format == formatJSON {
				return err
			}
			return c.lines("\nSource:\n" + strings.ReplaceAll(p.Source, "\t", "  "))
		}),
	}
}

func setDevicePolicy() verb {
	var file string
	return verb{
		use: "set POLICY [SPEC]", short: "Create a policy, or replace its statements", aliases: []string{"add"}, complete: []completer{devicePolicyNames},
		long: "SPEC is JSON or YAML. A denial wins, and whatever no statement allows is refused. Connections whose rights change end within seconds.",
		example: `  turnstone device-policies set pumps '{"statements": [{"actions": ["connect"], "resources": ["${device}"]},` + "\n" +
			`    {"actions": ["publish"], "resources": ["plant/${device}/*"]}]}'`,
		flags: func(set *pflag.FlagSet) {
			set.StringVar(&file, "file", "", "`FILE` with the spec; - is standard input")
		},
		run: func(ctx context.Context, c *call, args []string) error {
			text, err := c.textOf("SPEC", args[1:], file)
			if err != nil {
				return err
			}
			var policy client.DevicePolicySpec
			if err := spec.Decode(text, &policy); err != nil {
				if strings.Contains(string(text), `"Statement"`) {
					return Usagef(`this is a policy in the language of AWS: give it to "aws iot create-policy"`)
				}
				return Usagef(`SPEC must have the form {"statements": [{"actions": […], "resources": […]}]}: %w`, err)
			}
			d, err := c.Client.PutDevicePolicy(ctx, c.vhost(), args[0], policy)
			if err != nil {
				return err
			}
			return c.reportPut(d, "device policy", args[0])
		},
	}
}

// ownTopics is the policy that "devices add" gives a credential by default.
const ownTopics = "own-topics"

// provideOwnTopics creates the policy ownTopics, unless it exists.
func (c *call) provideOwnTopics(ctx context.Context) error {
	if _, err := c.Client.DevicePolicy(ctx, c.vhost(), ownTopics); !client.HasStatus(err, http.StatusNotFound) {
		return err
	}
	_, err := c.Client.PutDevicePolicy(ctx, c.vhost(), ownTopics, client.DevicePolicySpec{Statements: []client.Statement{
		{Actions: []string{"connect"}, Resources: []string{"${device}"}},
		{Actions: []string{"publish", "retain", "subscribe", "receive"}, Resources: []string{"devices/${device}/*", "$devices/${device}/*", "$aws/things/${device}/*"}},
		{Actions: []string{"get-document", "update-document", "delete-document", "list-documents"}, Resources: []string{"${device}", "${device}/*"}},
		{Actions: []string{"list-jobs", "get-job", "start-job", "update-job"}, Resources: []string{"${device}"}},
	}})
	if err == nil {
		c.remark("created %s", c.named("device policy", ownTopics))
	}
	return err
}
