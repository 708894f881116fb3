package management

import (
	"cmp"
	"context"
	"crypto/x509"
	"iter"
	"slices"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// listCredential describes a credential without its certificate.
func listCredential(c *registry.Credential) (string, client.DeviceCredential) {
	out := client.DeviceCredential{
		ID: c.ID, Kind: "token", Status: string(c.Status), Policies: c.Policies, Devices: c.Devices, Exclusive: c.Exclusive,
		Created: c.Created, Modified: c.Modified,
	}
	if c.Certificate != nil {
		out.Kind = "certificate"
		if parsed, err := x509.ParseCertificate(c.Certificate); err == nil {
			out.Subject, out.Expires = parsed.Subject.String(), parsed.NotAfter
		}
	}
	return c.ID, out
}

func describeCredential(c *registry.Credential) client.DeviceCredential {
	_, out := listCredential(c)
	out.Certificate = c.PEM()
	return out
}

// Credentials returns a page of all credentials, of a device's, or of those with a policy.
func (f *Fleet) Credentials(ctx context.Context, q client.FleetQuery) (page client.FleetPage[client.DeviceCredential], err error) {
	switch r := f.fleet.Registry; {
	case q.Device != "" && q.Policy != "":
		return page, registry.Invalid("credentials are listed by a device or by a policy, not by both")
	case q.Device != "":
		return f.credentialsOf(ctx, q)
	case q.Policy != "":
		if _, err := r.Policies.Get(ctx, q.Policy); err != nil {
			return page, err
		}
		return readPage(f, q, func(after string) iter.Seq2[*registry.Credential, error] { return r.Holders(ctx, q.Policy, after) }, listCredential)
	default:
		return readTable(ctx, f, q, &r.Credentials, listCredential)
	}
}

func (f *Fleet) credentialsOf(ctx context.Context, q client.FleetQuery) (page client.FleetPage[client.DeviceCredential], err error) {
	r := f.fleet.Registry
	d, err := r.Devices.Get(ctx, q.Device)
	if err == nil {
		err = r.Credentials.Store.CatchUp(ctx)
	}
	if err != nil {
		return page, err
	}
	slices.Sort(d.Credentials)
	return readPage(f, q, func(after string) iter.Seq2[*registry.Credential, error] {
		return peekEach(func(yield func(string, error) bool) {
			for _, id := range d.Credentials {
				if id > after && !yield(id, nil) {
					return
				}
			}
		}, r.Credentials.Peek)
	}, listCredential)
}

// Credential returns a credential by its ID.
func (f *Fleet) Credential(ctx context.Context, id string) (client.DeviceCredential, error) {
	c, err := f.fleet.Registry.Credentials.Get(ctx, id)
	if err != nil {
		return client.DeviceCredential{}, err
	}
	return counted(f, describeCredential(c))
}

// issue returns a credential that is not stored yet, and a response that has only its secret.
func issue(device string, n client.NewCredential) (c registry.Credential, secret client.IssuedCredential, err error) {
	status := cmp.Or(registry.Status(n.Status), registry.Active)
	switch {
	case n.From == client.FromSigningRequest:
		c, err = registry.FromRequest(n.PEM, status)
	case n.From == client.FromCertificate:
		c, err = registry.FromCertificate(n.PEM, status)
	case n.From == client.FromNewToken && n.PEM == "":
		secret.Token = registry.NewToken()
		c = registry.Credential{ID: registry.Fingerprint([]byte(secret.Token)), Status: status}
	case n.From == client.FromNewKeys && n.PEM == "":
		var keys registry.Keys
		c, keys, err = registry.WithNewKeys(cmp.Or(device, "Turnstone device"), status)
		secret.PrivateKey = keys.Private
	default:
		err = registry.Invalid("from must be %s or %s without pem, or %s or %s with it",
			client.FromNewToken, client.FromNewKeys, client.FromSigningRequest, client.FromCertificate)
	}
	c.Policies = n.Policies
	return c, secret, err
}

// CreateCredential creates a credential that is exclusive to a device, or with an empty name attached to none. Only its result has the secret.
func (e FleetEditor) CreateCredential(ctx context.Context, device string, n client.NewCredential) (client.IssuedCredential, error) {
	r := e.fleet.Registry
	if device != "" {
		if _, err := r.Devices.Get(ctx, device); err != nil {
			return client.IssuedCredential{}, err
		}
	}
	made, out, err := issue(device, n)
	if err != nil {
		return client.IssuedCredential{}, err
	}
	c, err := r.Credentials.Create(ctx, made.ID, made)
	if err != nil {
		return client.IssuedCredential{}, err
	}
	e.record("credential created", c.ID, "from", string(n.From), "status", string(c.Status), "policies", c.Policies)
	if device != "" {
		const shared, force = false, true
		if err := e.AttachCredential(ctx, c.ID, device, shared); err != nil {
			e.DeleteCredential(context.WithoutCancel(ctx), c.ID, force) //nolint:errcheck // the caller gets the first error, and no secret
			return client.IssuedCredential{}, err
		}
		c.Devices, c.Exclusive = []string{device}, true
	}
	out.DeviceCredential = describeCredential(c)
	return out, nil
}

// ChangeCredential changes the status and the policies of a credential.
func (e FleetEditor) ChangeCredential(ctx context.Context, id string, change client.CredentialChange) (client.DeviceCredential, error) {
	c, err := e.fleet.Registry.Credentials.Update(ctx, id, func(c *registry.Credential) error {
		c.Status, c.Policies = cmp.Or(registry.Status(change.Status), c.Status), editNames(c.Policies, change.AddPolicies, change.RemovePolicies)
		return nil
	})
	if err != nil {
		return client.DeviceCredential{}, err
	}
	e.record("credential updated", id, "status", string(c.Status), "policies", c.Policies)
	return describeCredential(c), nil
}

// AttachCredential gives a device a credential. Only a certificate can be shared.
func (e FleetEditor) AttachCredential(ctx context.Context, id, device string, shared bool) error {
	err := e.fleet.Registry.Attach(ctx, device, id, !shared)
	return e.recordUnless(err, "credential attached", id, "device", device)
}

// DetachCredential is the reverse of AttachCredential. The credential stays active.
func (e FleetEditor) DetachCredential(ctx context.Context, id, device string) error {
	r := e.fleet.Registry
	d, noDevice := r.Devices.Get(ctx, device)
	c, noCredential := r.Credentials.Get(ctx, id)
	if (noDevice != nil || !slices.Contains(d.Credentials, id)) && (noCredential != nil || !slices.Contains(c.Devices, device)) {
		return cmp.Or(noDevice, noCredential, error(errcode.Errorf(errcode.NotFound, "device %q does not have credential %s", device, id)))
	}
	err := r.Detach(ctx, device, id)
	return e.recordUnless(err, "credential detached", id, "device", device)
}

// DeleteCredential deletes a credential. With force it first takes the credential from its devices.
func (e FleetEditor) DeleteCredential(ctx context.Context, id string, force bool) error {
	r := e.fleet.Registry
	c, err := r.Credentials.Get(ctx, id)
	if err != nil {
		return err
	}
	if force && len(c.Devices) > 0 && c.Status == registry.Active { // a failure on the way must not leave an active credential that no device lists
		if _, err := e.ChangeCredential(ctx, id, client.CredentialChange{Status: string(registry.Inactive)}); err != nil {
			return err
		}
	}
	for i := 0; force && i < len(c.Devices); i++ {
		if err := r.Detach(ctx, c.Devices[i], id); err != nil {
			return err
		}
	}
	err = r.Credentials.Delete(ctx, id, nil)
	return e.recordUnless(err, "credential deleted", id)
}
