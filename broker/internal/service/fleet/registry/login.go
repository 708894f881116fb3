package registry

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// maxClientID bounds the client id of a device, and with it the work of matching a policy.
const maxClientID = 128

// Admit is the function that auth.Authority.AuthenticateDevice needs, for a peer with an unverified certificate or with a token as its
// password. It sees all changes that were committed before the call.
func (r *Registry) Admit(ctx context.Context, c auth.Credentials) (auth.Device, error) {
	l := r.newLogin(c)
	switch now := time.Now(); {
	case len(c.ClientID) > maxClientID:
		return auth.Device{}, auth.ErrClientID
	case IsToken(c.Password):
		l.values.Credential = Fingerprint([]byte(c.Password))
	case now.Before(c.Unverified.NotBefore) || now.After(c.Unverified.NotAfter):
		return auth.Device{}, auth.OpenRefusal("the certificate is valid only from %s to %s", c.Unverified.NotBefore.Format(time.DateOnly), c.Unverified.NotAfter.Format(time.DateOnly))
	default:
		l.values.Credential, l.values.Certificate = Fingerprint(c.Unverified.Raw), c.Unverified
	}
	if err := r.o.Store.CatchUp(ctx); err != nil {
		return auth.Device{}, unlessRefusal(err)
	}
	return l.admit()
}

// AdmitAs is Admit for a peer that names its device, and has a token or a password of it.
func (r *Registry) AdmitAs(ctx context.Context, a *auth.Authority, c auth.Credentials, device string) (_ auth.Device, err error) {
	if len(c.ClientID) > maxClientID {
		return auth.Device{}, auth.ErrClientID
	}
	l := r.newLogin(c)
	if l.values.Credential, err = r.credentialOf(ctx, a, c, device); err != nil {
		return auth.Device{}, unlessRefusal(err)
	}
	d, err := l.admit()
	if err == nil && d.Name != device {
		return auth.Device{}, auth.Refusal("credential %s is not attached to device %q", d.Credential, device)
	}
	return d, err
}

// credentialOf returns the ID of the device's token or password that a peer has. A device has one password in force: the newest.
func (r *Registry) credentialOf(ctx context.Context, a *auth.Authority, c auth.Credentials, device string) (id string, err error) {
	if err := r.o.Store.CatchUp(ctx); err != nil {
		return "", err
	}
	d, err := r.Devices.Peek(device)
	if d == nil {
		return "", cmp.Or(err, auth.Refusal("device %q is not in the registry of vhost %q", device, r.o.VirtualHost))
	}
	if id = Fingerprint([]byte(c.Password)); slices.Contains(d.Credentials, id) {
		return id, nil
	}
	for _, id := range slices.Backward(d.Credentials) {
		switch has, err := r.Credentials.Peek(id); {
		case err != nil:
			return "", err
		case has != nil && has.PasswordHash != "":
			return id, a.VerifyDevicePassword(ctx, c, device, has.PasswordHash)
		}
	}
	return "", auth.Refusal("device %q has no such token", device)
}

// unlessRefusal returns a refusal as it is, and any other error as one after which the peer tries again.
func unlessRefusal(err error) error {
	if err == nil || errors.Is(err, auth.ErrCredentials) || errors.Is(err, auth.ErrBusy) {
		return err
	}
	return errcode.Wrapf(errcode.Unavailable, auth.ErrBusy, "the registry cannot be read: %v", err)
}

func (r *Registry) newLogin(c auth.Credentials) *login {
	return &login{registry: r, values: devicepolicy.Login{ClientID: c.ClientID, Peer: c.Peer, HostName: c.HostName}}
}

func (l *login) admit() (auth.Device, error) {
	d, err := l.judge()
	l.given, d.Review = digestOf(d), l.review
	return d, unlessRefusal(err)
}

// Nameless begins the name of a login whose credential stands for no device.
const Nameless = "#"

// A login is a peer as the registry has judged it.
type login struct {
	registry *Registry
	values   devicepolicy.Login // without a device
	given    string             // see digestOf

	watch   atomic.Pointer[document.Watch] // of all documents that the judgement depends on
	waiting atomic.Bool                    // for a review
}

// digestOf returns a short text that differs for logins with other rights. A connection keeps it instead of its grants.
func digestOf(d auth.Device) string {
	text := []byte(d.Name)
	for _, g := range d.Grants {
		text = g.Append(text)
	}
	return Fingerprint(text)[:32]
}

// judge reads the peer's credential, device, groups and policies from this node's replicas.
func (l *login) judge() (auth.Device, error) {
	r, values := l.registry, l.values
	w := r.o.Changes.Watch(r.o.VirtualHost)
	c, err := peek(&r.Credentials, w, values.Credential)
	switch {
	case err != nil:
		return auth.Device{}, err
	case c == nil || (c.Certificate == nil) != (values.Certificate == nil): // a certificate is public, and must not serve as a token
		return auth.Device{}, auth.Refusal("credential %s is not in the registry of vhost %q", values.Credential, r.o.VirtualHost)
	case c.Status != Active:
		return auth.Device{}, auth.Refusal("credential %s is %s", c.ID, c.Status)
	}
	d, err := l.deviceOf(c, w)
	if err != nil {
		return auth.Device{}, err
	}
	name := Nameless + ownerOfCredential(c.ID)
	if d != nil {
		name, values.Device, values.DeviceType, values.Attributes = d.Name, d.Name, d.Type, d.Attributes
	}
	names, err := r.policiesOf(c, orZero(d), w)
	if err != nil {
		return auth.Device{}, err
	}
	if len(names) == 0 {
		return auth.Device{}, auth.Refusal("credential %s has no policy, and neither has a group of its device: attach one", c.ID)
	}
	var grants []devicepolicy.Grant
	for _, policy := range names {
		w.Add(r.Policies.Key(policy))
		statements, err := r.statementsOf(policy)
		if err != nil {
			return auth.Device{}, err
		}
		grants = append(grants, devicepolicy.Bind(statements, &values)...)
	}
	l.watch.Store(w)
	return auth.Device{Name: name, Credential: c.ID, Grants: grants}, nil
}

func peek[T any](in *document.Table[T], w *document.Watch, name string) (*T, error) {
	w.Add(in.Key(name))
	return in.Peek(name)
}

// deviceOf returns the device that a credential stands for in this login; nil for none.
func (l *login) deviceOf(c *Credential, w *document.Watch) (*Device, error) {
	name := l.values.ClientID
	if c.Exclusive {
		name = c.Devices[0]
	}
	if !slices.Contains(c.Devices, name) {
		return nil, nil
	}
	d, err := peek(&l.registry.Devices, w, name)
	if d == nil || !slices.Contains(d.Credentials, c.ID) {
		return nil, err
	}
	return d, nil
}

// policiesOf returns the names of the policies of a credential, and of a device's groups with their ancestors.
func (r *Registry) policiesOf(c *Credential, d *Device, w *document.Watch) ([]string, error) {
	names, groups := c.Policies, d.Groups
	for i := 0; i < len(groups); i++ {
		g, err := peek(&r.Groups, w, groups[i])
		if err != nil {
			return nil, err
		}
		if g = orZero(g); g.Parent != "" && !slices.Contains(groups, g.Parent) {
			groups = append(groups, g.Parent)
		}
		names = append(names, g.Policies...)
	}
	return slices.Compact(slices.Sorted(slices.Values(names))), nil
}

// IsWatched reports whether Options.Changes must get the changes of a collection.
func IsWatched(collection string) bool {
	switch collection {
	case credentials, devices, groups, policies:
		return true
	}
	return strings.HasPrefix(collection, membersOf) || strings.HasPrefix(collection, childrenOf)
}

// review is auth.Device.Review.
func (l *login) review(withdraw func()) {
	if !l.watch.Load().Changed() || l.waiting.Swap(true) {
		return
	}
	select {
	case l.registry.o.Reviews.waiting <- review{l, withdraw}:
	default:
		l.waiting.Store(false) // the next call tries again
	}
}

// Reviews judges connected devices again whose documents may have changed. All registries of a node share it.
type Reviews struct {
	waiting chan review
	// Withdrawn counts the logins that it has ended.
	Withdrawn atomic.Uint64
}

type review struct {
	*login
	withdraw func()
}

// maxWaitingReviews is how many reviews can begin in a second.
const maxWaitingReviews = 1 << 14

// NewReviews returns reviews that the caller must Run.
func NewReviews() *Reviews { return &Reviews{waiting: make(chan review, maxWaitingReviews)} }

// Run makes the reviews until ctx ends. A login whose rights are others now is withdrawn: its client connects again, and gets those.
func (rs *Reviews) Run(ctx context.Context) {
	for {
		select {
		case <-ctx.Done():
			return
		case r := <-rs.waiting:
			if d, err := r.judge(); errors.Is(err, auth.ErrCredentials) || err == nil && digestOf(d) != r.given {
				rs.Withdrawn.Add(1)
				r.withdraw()
			} else {
				r.waiting.Store(false)
			}
		}
	}
}
