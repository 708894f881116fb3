package manage

import (
	"cmp"
	"context"
	"encoding/pem"
	"fmt"
	"os"
	"slices"
	"strings"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
)

var credentialTable = layout[client.DeviceCredential]{
	columns: "ID KIND STATUS DEVICES POLICIES", key: "ID",
	row: func(c client.DeviceCredential) []any { return []any{c.ID, c.Kind, c.Status, c.Devices, c.Policies} },
}

func byHolder(set *pflag.FlagSet, q *client.FleetQuery) {
	set.StringVar(&q.Device, "device", "", "only the credentials of `DEVICE`")
	set.StringVar(&q.Policy, "policy", "", "only the credentials with `POLICY`")
}

func credentials() verb {
	list := &fleetList[client.DeviceCredential]{layout: credentialTable, noun: "credentials", from: (*client.Client).ListCredentials, filters: byHolder}
	return subject("credentials", "List, add, change and delete the tokens and certificates of devices", list.verb(),
		showCredential(), addCredential(), setCredential(), attachCredential(), detachCredential(), deleteCredentials())
}

func showCredential() verb {
	return verb{
		use: "show ID", short: "Show a credential",
		run: withNamed((*client.Client).Credential, func(_ context.Context, c *call, d client.DeviceCredential) error {
			err := c.describe(d, field{"Credential", d.ID}, field{"Vhost", c.vhost()}, field{"Kind", d.Kind}, field{"Status", d.Status}, field{"Devices", d.Devices},
				field{"Exclusive", d.Exclusive}, field{"Policies", d.Policies}, field{"Subject", d.Subject}, field{"Expires", unlessNever(d.Expires)}, field{"Created", d.Created})
			if err != nil || c.format == formatJSON || d.Certificate == "" {
				return err
			}
			return c.lines("\n" + d.Certificate)
		}),
	}
}

// A credentialOrder has the flags that ask for a credential, and the files for its keys.
type credentialOrder struct {
	token, inactive            bool
	keys, request, certificate string
	policies                   []string

	files []*os.File // for the key and the certificate, until they are written
}

const credentialFlags = "--new-token, --new-keys, --csr and --certificate"

func (o *credentialOrder) addFlags(set *pflag.FlagSet) {
	set.BoolVar(&o.token, "new-token", false, "print a new token, which is the device's password")
	set.StringVar(&o.keys, "new-keys", "", "write a new key and its certificate to `PATH`.key and PATH.crt")
	set.StringVar(&o.request, "csr", "", "print a certificate for the signing request in `FILE`; - is standard input")
	set.StringVar(&o.certificate, "certificate", "", "register the certificate in `FILE`; - is standard input")
	set.StringArrayVar(&o.policies, "policy", nil, "give the credential `POLICY`; repeatable")
	set.BoolVar(&o.inactive, "inactive", false, "do not activate the credential yet")
}

// prepare returns the request for the flags; nil if they ask for no credential. It creates the files for keys first, because the broker
// shows a key only once. The caller must call discardFiles.
func (o *credentialOrder) prepare(c *call) (n *client.NewCredential, err error) {
	sources := map[client.CredentialSource]bool{
		client.FromNewToken: o.token, client.FromNewKeys: c.given("new-keys"), client.FromSigningRequest: c.given("csr"), client.FromCertificate: c.given("certificate"),
	}
	for from, wanted := range sources {
		if wanted && n != nil {
			return nil, Usagef("give only one of %s", credentialFlags)
		} else if wanted {
			n = &client.NewCredential{From: from, Policies: slices.DeleteFunc(o.policies, func(name string) bool { return name == "" })}
		}
	}
	switch {
	case n == nil && (o.inactive || c.given("policy")):
		return nil, Usagef("--policy and --inactive are for a credential: give one of %s", credentialFlags)
	case n == nil:
		return nil, nil
	case o.inactive:
		n.Status = "inactive"
	}
	switch n.From {
	case client.FromNewKeys:
		err = o.createFiles()
	case client.FromSigningRequest, client.FromCertificate:
		n.PEM, err = c.readPublicPEM(cmp.Or(o.request, o.certificate))
	}
	return n, err
}

func (o *credentialOrder) createFiles() error {
	if o.keys == "" || os.IsPathSeparator(o.keys[len(o.keys)-1]) {
		return Usagef("--new-keys: want the path of the files without .key and .crt, such as keys/pump-7")
	}
	for _, suffix := range []string{".key", ".crt"} {
		f, err := os.OpenFile(o.keys+suffix, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o600)
		if err != nil {
			o.discardFiles()
			return Usagef("--new-keys: %w", err)
		}
		o.files = append(o.files, f)
	}
	return nil
}

// discardFiles removes the files unless they were written.
func (o *credentialOrder) discardFiles() {
	for _, f := range o.files {
		f.Close()           //nolint:errcheck // it is discarded
		os.Remove(f.Name()) //nolint:errcheck // the command has failed already
	}
	o.files = nil
}

// deliver hands a new credential over. Standard output gets the result in JSON, or else only the token or the issued certificate.
func (o *credentialOrder) deliver(c *call, issued *client.IssuedCredential, result any) error {
	c.remark("created credential %s", issued.ID)
	if o.files != nil {
		for i, text := range []string{issued.PrivateKey, issued.Certificate} {
			_, err := o.files[i].WriteString(text)
			if err = cmp.Or(err, o.files[i].Close()); err != nil {
				return fmt.Errorf("%w; the key is lost, so delete the credential and add another", err)
			}
		}
		o.files, issued.PrivateKey = nil, ""
		c.remark("wrote %s.key and %[1]s.crt", o.keys)
	}
	switch {
	case c.format == formatJSON:
		return c.json(result)
	case o.request != "":
		return c.lines(issued.Certificate)
	}
	return c.lines(issued.Token)
}

// readPublicPEM returns the blocks of a file in PEM form without its private keys, which must not leave this machine.
func (c *call) readPublicPEM(name string) (public string, _ error) {
	text, err := c.readText(name)
	for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
		if strings.Contains(block.Type, "CERTIFICATE") {
			public += string(pem.EncodeToMemory(block))
		}
	}
	return public, err
}

func addCredential() verb {
	var order credentialOrder
	return verb{
		use: "add [DEVICE]", short: "Add a token or a certificate", aliases: []string{"create"}, complete: []completer{deviceNames},
		long:    "The credential stands for DEVICE, whatever the client id is. A token or a key cannot be shown again.",
		example: "  turnstone credentials add pump-7 --new-token --policy pumps\n  turnstone credentials add pump-7 --csr pump-7.csr --policy pumps > pump-7.crt",
		flags:   order.addFlags,
		run: func(ctx context.Context, c *call, args []string) error {
			if len(args) > 0 && args[0] == "" {
				return Usagef("DEVICE is empty: name a device, or leave it out")
			}
			n, err := order.prepare(c)
			if err != nil || n == nil {
				return cmp.Or(err, Usagef("give one of %s", credentialFlags))
			}
			defer order.discardFiles()
			issued, err := c.Client.CreateCredential(ctx, c.vhost(), cmp.Or(args...), *n)
			if err != nil {
				return err
			}
			return order.deliver(c, &issued, &issued)
		},
	}
}

func addPolicyFlags(set *pflag.FlagSet, add, remove *[]string) {
	set.StringArrayVar(add, "policy", nil, "add `POLICY`; repeatable")
	set.StringArrayVar(remove, "remove-policy", nil, "remove `POLICY`; repeatable")
}

func setCredential() verb {
	var change client.CredentialChange
	return verb{
		use: "set ID", short: "Change the status and the policies of a credential",
		long:    "Only an active credential is admitted, and a revoked one stays revoked. Connections whose rights change end within seconds.",
		example: "  turnstone credentials set ID --status inactive\n  turnstone credentials set ID --policy pumps --remove-policy " + ownTopics,
		flags: func(set *pflag.FlagSet) {
			set.Var(OneOf(&change.Status, "active", "inactive", "revoked"), "status", "`STATUS`: active, inactive or revoked")
			addPolicyFlags(set, &change.AddPolicies, &change.RemovePolicies)
		},
		run: func(ctx context.Context, c *call, args []string) error {
			if change.Status == "" && len(change.AddPolicies)+len(change.RemovePolicies) == 0 {
				return Usagef("nothing to change: give --status, --policy or --remove-policy")
			}
			d, err := c.Client.ChangeCredential(ctx, c.vhost(), args[0], change)
			if err != nil {
				return err
			}
			return c.report(d, "updated %s, which is %s", c.named("credential", d.ID), d.Status)
		},
	}
}

func attachCredential() verb {
	var shared bool
	return verb{
		use: "attach ID DEVICE", short: "Give a device an existing credential", complete: []completer{words(), deviceNames},
		example: "  turnstone credentials attach ID pump-8 --shared",
		flags: func(set *pflag.FlagSet) {
			set.BoolVar(&shared, "shared", false, "other devices may have the certificate too, and the client id tells them apart")
		},
		run: func(ctx context.Context, c *call, args []string) error {
			if err := c.Client.AttachCredential(ctx, c.vhost(), args[0], args[1], shared); err != nil {
				return err
			}
			return c.report(fleetOutcome{c.vhost(), args[0], "attached"}, "attached the credential to %s", c.named("device", args[1]))
		},
	}
}

func detachCredential() verb {
	return verb{
		use: "detach ID DEVICE", short: "Take a credential from a device", complete: []completer{words(), deviceNames},
		long: "The credential keeps its status and its policies.",
		run: func(ctx context.Context, c *call, args []string) error {
			if err := c.Client.DetachCredential(ctx, c.vhost(), args[0], args[1]); err != nil {
				return err
			}
			return c.report(fleetOutcome{c.vhost(), args[0], "detached"}, "detached the credential from %s", c.named("device", args[1]))
		},
	}
}

func deleteCredentials() verb {
	var force bool
	return deleteFromFleet(verb{
		use: "delete ID...", short: "Delete credentials",
		flags: func(set *pflag.FlagSet) { set.BoolVar(&force, "force", false, "also if it is attached to devices") },
	}, "credential", func(ctx context.Context, c *call, id string) error {
		return c.Client.DeleteCredential(ctx, c.vhost(), id, force)
	})
}
