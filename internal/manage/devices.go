package manage

import (
	"cmp"
	"context"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
)

var deviceTable = layout[client.Device]{
	columns: "NAME STATE SINCE CREDENTIALS GROUPS ATTRIBUTES", key: "NAME",
	row: func(d client.Device) []any {
		return []any{d.Name, d.State, unlessNever(d.Since), len(d.Credentials), d.Groups, pairsText(d.Attributes)}
	},
}

var deviceConnectionTable = layout[client.DeviceConnection]{
	columns: "ID NODE CLIENT PROTOCOL PEER SINCE",
	row: func(c client.DeviceConnection) []any {
		return []any{c.ID, c.Node, c.ClientID, c.Protocol, c.Peer, c.Since}
	},
}

var deviceNames = pager[client.Device]((*client.Client).ListDevices).names(func(d client.Device) string { return d.Name })

func byPrefixAndGroup(set *pflag.FlagSet, q *client.FleetQuery) {
	byPrefix(set, q)
	set.StringVar(&q.Group, "group", "", "only the devices of `GROUP` itself")
}

func devices() verb {
	list := &fleetList[client.Device]{layout: deviceTable, noun: "devices", from: (*client.Client).ListDevices, filters: byPrefixAndGroup}
	return subject("devices", "List, show, add, change and delete devices", list.verb(), showDevice(), addDevice(), setDevice(), deleteDevices())
}

func showDevice() verb {
	return verb{
		use: "show DEVICE", short: "Show a device with its connections and credentials", complete: []completer{deviceNames},
		run: withNamed((*client.Client).Device, func(ctx context.Context, c *call, d client.Device) error {
			err := c.describe(d, field{"Device", d.Name}, field{"Vhost", c.vhost()}, field{"State", d.State}, field{"Since", unlessNever(d.Since)},
				field{"Type", d.Type}, field{"Attributes", pairsText(d.Attributes)}, field{"Groups", d.Groups}, field{"Version", d.Version}, field{"Created", d.Created})
			if err != nil || c.format == formatJSON {
				return err
			}
			own, err := c.Client.ListCredentials(ctx, client.FleetQuery{VirtualHost: c.vhost(), Device: d.Name})
			return cmp.Or(err, deviceConnectionTable.section(c.printer, "Connections", d.Connections), credentialTable.section(c.printer, "Credentials", own.Items))
		}),
	}
}

func addDevice() verb {
	var n client.NewDevice
	var order credentialOrder
	return verb{
		use: "add DEVICE", short: "Add a device, perhaps with a token or with key files", aliases: []string{"create"},
		long: "A token is printed, and cannot be shown again. Without --policy and --group, the credential gets the policy " + ownTopics + ",\n" +
			"which is created if it does not exist. It allows the client id DEVICE, the topics below devices/DEVICE/, and the device's documents and jobs.",
		example: "  turnstone devices add pump-7 --new-token\n  turnstone devices add pump-8 --new-keys pump-8 --policy pumps --attribute site=north",
		flags: func(set *pflag.FlagSet) {
			order.addFlags(set)
			set.Func("attribute", "an attribute as `NAME=VALUE`; repeatable", pairsFlag(&n.Attributes))
			set.StringArrayVar(&n.Groups, "group", nil, "join `GROUP`; repeatable")
		},
		run: func(ctx context.Context, c *call, args []string) (err error) {
			if n.Credential, err = order.prepare(c); err != nil {
				return err
			}
			defer order.discardFiles()
			if n.Credential != nil && len(n.Groups) == 0 && !c.given("policy") {
				if err := c.provideOwnTopics(ctx); err != nil {
					return err
				}
				n.Credential.Policies = []string{ownTopics}
			}
			created, err := c.Client.CreateDevice(ctx, c.vhost(), args[0], n)
			switch {
			case err != nil:
				return err
			case created.Credential == nil:
				return c.report(created, "created %s", c.named("device", args[0]))
			}
			c.remark("created %s", c.named("device", args[0]))
			return order.deliver(c, created.Credential, &created)
		},
	}
}

func setDevice() verb {
	var change client.DeviceChange
	return verb{
		use: "set DEVICE", short: "Change the attributes and groups of a device", complete: []completer{deviceNames},
		example: "  turnstone devices set pump-7 --attribute site=south --group pumps --remove-group trial",
		flags: func(set *pflag.FlagSet) {
			addAttributeFlags(set, &change.SetAttributes, &change.RemoveAttributes)
			set.StringArrayVar(&change.AddGroups, "group", nil, "join `GROUP`; repeatable")
			set.StringArrayVar(&change.RemoveGroups, "remove-group", nil, "leave `GROUP`; repeatable")
			set.Func("if-version", "fail unless the device has version `N`", parseInto(&change.Version, parseVersion))
		},
		run: func(ctx context.Context, c *call, args []string) error {
			if len(change.SetAttributes)+len(change.RemoveAttributes)+len(change.AddGroups)+len(change.RemoveGroups) == 0 {
				return Usagef("nothing to change: give --attribute, --remove-attribute, --group or --remove-group")
			}
			d, err := c.Client.ChangeDevice(ctx, c.vhost(), args[0], change)
			if err != nil {
				return err
			}
			return c.report(d, "updated %s", c.named("device", d.Name))
		},
	}
}

func addAttributeFlags(set *pflag.FlagSet, pairs *map[string]string, remove *[]string) {
	set.Func("attribute", "set an attribute as `NAME=VALUE`; repeatable", pairsFlag(pairs))
	set.StringArrayVar(remove, "remove-attribute", nil, "remove the attribute `NAME`; repeatable")
}

func deleteDevices() verb {
	var how client.DeviceDeletion
	return deleteFromFleet(verb{
		use: "delete DEVICE...", short: "Delete devices with their documents and executions", complete: []completer{deviceNames},
		long:    "A device that has credentials needs --credentials.",
		example: "  turnstone devices delete pump-7 --credentials",
		flags: func(set *pflag.FlagSet) {
			set.BoolVar(&how.Credentials, "credentials", false, "delete its credentials too, and detach those that other devices share")
			set.Func("if-version", "fail unless the device has version `N`", parseInto(&how.Version, parseVersion))
		},
	}, "device", func(ctx context.Context, c *call, name string) error {
		return c.Client.DeleteDevice(ctx, c.vhost(), name, how)
	})
}

var deviceGroupTable = layout[client.DeviceGroup]{
	columns: "NAME PARENT POLICIES DESCRIPTION", key: "NAME",
	row: func(g client.DeviceGroup) []any { return []any{g.Name, g.Parent, g.Policies, g.Description} },
}

var deviceGroupNames = pager[client.DeviceGroup]((*client.Client).ListDeviceGroups).names(func(g client.DeviceGroup) string { return g.Name })

func deviceGroups() verb {
	list := &fleetList[client.DeviceGroup]{layout: deviceGroupTable, noun: "device groups", from: (*client.Client).ListDeviceGroups, filters: byPrefix}
	remove := deleteFromFleet(verb{use: "delete GROUP...", short: "Delete groups, and keep their devices", complete: []completer{deviceGroupNames}},
		"device group", func(ctx context.Context, c *call, name string) error {
			return c.Client.DeleteDeviceGroup(ctx, c.vhost(), name)
		})
	return subject("device-groups", "List, show, set and delete groups of devices", list.verb(), showDeviceGroup(), setDeviceGroup(), remove)
}

func showDeviceGroup() verb {
	return verb{
		use: "show GROUP", short: "Show a group", long: `"devices --group GROUP" lists its devices.`, complete: []completer{deviceGroupNames},
		run: withNamed((*client.Client).DeviceGroup, func(_ context.Context, c *call, g client.DeviceGroup) error {
			return c.describe(g, field{"Group", g.Name}, field{"Vhost", c.vhost()}, field{"Parent", g.Parent}, field{"Description", g.Description},
				field{"Attributes", pairsText(g.Attributes)}, field{"Policies", g.Policies}, field{"Created", g.Created})
		}),
	}
}

func setDeviceGroup() verb {
	var change client.DeviceGroupChange
	var description string
	return verb{
		use: "set GROUP", short: "Create or change a group", aliases: []string{"add"}, complete: []completer{deviceGroupNames},
		long:    "Its policies apply to its devices, and to the devices of the groups below it.",
		example: "  turnstone device-groups set pumps --policy pumps\n  turnstone device-groups set pumps-north --parent pumps",
		flags: func(set *pflag.FlagSet) {
			set.StringVar(&change.Parent, "parent", "", "create it below `GROUP`")
			set.StringVar(&description, "description", "", "`TEXT` for administrators")
			addAttributeFlags(set, &change.SetAttributes, &change.RemoveAttributes)
			addPolicyFlags(set, &change.AddPolicies, &change.RemovePolicies)
		},
		run: func(ctx context.Context, c *call, args []string) error {
			if c.given("description") {
				change.Description = &description
			}
			d, err := c.Client.PutDeviceGroup(ctx, c.vhost(), args[0], change)
			if err != nil {
				return err
			}
			return c.reportPut(d, "device group", args[0])
		},
	}
}
