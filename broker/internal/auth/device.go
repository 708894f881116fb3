package auth

import (
	"context"
	"encoding/json"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
)

// A device is no user. The registry of its virtual host admits it, and gives it the grants of its policies for one connection. Sessions
// store them, like the rights from a login source. So the authority has no state for devices, and no change of one touches its generation.

// DevicePrefix begins the user name of every device.
const DevicePrefix = "device:"

// A Device is a peer that a registry has admitted.
type Device struct {
	// Name is the device's, or stands for a credential that names no device.
	Name       string
	Credential string // its ID
	Grants     []devicepolicy.Grant
	// Review is called every second while the peer is connected, and must not wait. It calls withdraw, then or later, if the registry would
	// no longer admit the peer with these grants. It may be nil.
	Review func(withdraw func())
}

// AuthenticateDevice is Authenticate for a peer that a registry judges. The error of lookUp is ErrCredentials unless the registry has failed.
// Certificates and tokens cannot be guessed, so their refusals delay no other peer at the address.
func (a *Authority) AuthenticateDevice(ctx context.Context, c Credentials, lookUp func(context.Context) (Device, error)) (_ *Access, err error) {
	defer func() { a.countFailure(err) }()
	if err := a.bans.check(0, "", c); err != nil {
		return nil, err
	}
	d, err := lookUp(ctx)
	if err != nil {
		return nil, err
	}
	text, err := json.Marshal(storedRights{Grants: d.Grants, TopicHosts: []string{c.VirtualHost}, Device: true})
	if err != nil {
		return nil, err
	}
	if len(text) > maxRightsBytes {
		return nil, Refusal("the policies of device %q take %d bytes, more than %d: use wildcards", d.Name, len(text), maxRightsBytes)
	}
	p := Principal{kind: device, name: DevicePrefix + d.Name, login: newLogin("", terms{rights: a.rights.of(string(text))})}
	p.login.device = &deviceLogin{credential: d.Credential, review: d.Review, withdraw: p.login.withdraw}
	access, err := a.admit(p, c)
	if err == nil && c.ClientID != "" {
		err = access.DeviceMay(devicepolicy.Connect, c.ClientID)
	}
	if err != nil {
		return nil, err
	}
	return access, nil
}

// A deviceLogin is the part of a login that only a connected device has.
type deviceLogin struct {
	credential string
	review     func(withdraw func())
	withdraw   func() // bound once
}

// withdraw ends all rights of a login.
func (l *login) withdraw() {
	l.withdrawn.Store(true)
	l.revision.Add(1)
}

// Withdrawn reports whether the registry has ended the peer's login. Its connection should end. Generation does not change for that.
func (a *Access) Withdrawn() bool {
	l := a.principal.login
	return l != nil && l.withdrawn.Load()
}

// IsDevice reports whether a registry has admitted the peer.
func (a *Access) IsDevice() bool { return a.principal.kind == device }

// IsDevice is Access.IsDevice for an identity.
func (i Identity) IsDevice() bool { return strings.HasPrefix(string(i), deviceIdentity) }

// Credential returns the ID of a connected device's credential; empty for other peers.
func (a *Access) Credential() string {
	if l := a.principal.login; l != nil && l.device != nil {
		return l.device.credential
	}
	return ""
}

// DeviceMay returns an error unless the peer is a device whose policies allow an action.
func (a *Access) DeviceMay(action devicepolicy.Action, resource string) error {
	if p := a.permission(); p != nil && p.device.Allows(action, resource, a.clientID) {
		return nil
	}
	return a.denied(action.Verb(), resource, "its policies do not allow it")
}

// MayDelay returns an error for a device. No policy speaks of delays, and the delayed messages of a virtual host share one limit.
func (a *Access) MayDelay(topic string) error {
	if a.IsDevice() {
		return a.denied(verbPublish, topic, "a device cannot delay messages")
	}
	return nil
}

// MayReceive reports whether the peer may get a message on a topic without a subscription.
func (a *Access) MayReceive(topic string) bool {
	if a.IsDevice() {
		return a.DeviceMay(devicepolicy.Receive, topic) == nil
	}
	return a.Read(OnExchange, a.authority.config().MQTT.Exchange) == nil && a.Subscribe(topic) == nil
}

// devicePermission returns the permission of a device's rights in a virtual host; nil in any other than its own.
func (r *rights) devicePermission(host, exchange string, keepsDots bool) *permission {
	if !slices.Contains(r.TopicHosts, host) {
		return nil
	}
	topics := func(name string) bool { return name == exchange }
	return &permission{expressions: expressions{nothing.configure, topics, topics}, device: devicepolicy.Compile(r.Grants), withholds: true, keepsDots: keepsDots}
}

// deviceOnTopic is onTopic for a device.
func (a *Access) deviceOnTopic(p *permission, q *question, share, subject string) error {
	switch q {
	case &subscribing:
		return a.DeviceMay(devicepolicy.Subscribe, share+subject)
	case &publishing:
		if p.keepsDots && p.device.Denies(devicepolicy.Publish, strings.ReplaceAll(subject, ".", "/"), a.clientID) {
			return a.denied(q.verb, subject, "its policies deny a topic with the same routing key")
		}
		if err := a.DeviceMay(devicepolicy.Publish, subject); err != nil || a.modes.orAll()&Retained == 0 {
			return err
		}
		return a.DeviceMay(devicepolicy.Retain, subject)
	}
	return a.denied(q.verb, subject, "a device cannot have messages forwarded")
}

// deviceReceives is receive for a device.
func (a *Access) deviceReceives(p *permission, subject string) error {
	if p.device.ReceivesAll(subject, a.clientID) {
		return nil
	}
	return a.denied(verbReceive, subject, "its policies do not allow it")
}
