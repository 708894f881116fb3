package registry

import (
	"cmp"
	"context"
	"crypto/rand"
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Credential is a certificate, a token or a password by which devices log in.
type Credential struct {
	// ID is the SHA-256, in hexadecimal digits, of the certificate's DER form or of the token. That of a password is random.
	ID string `json:"id"`
	Meta
	Certificate  []byte   `json:"certificate,omitempty"`  // in DER form; nil for a token and a password
	PasswordHash string   `json:"passwordHash,omitempty"` // see NewPassword
	Status       Status   `json:"status"`
	Policies     []string `json:"policies,omitempty"`
	// Devices have the credential. With Exclusive there is one, which it stands for whatever the client id is. Attach and Detach change both.
	Devices   []string `json:"devices,omitempty"`
	Exclusive bool     `json:"exclusive,omitempty"`

	// Receipt is the Fingerprint of the secret with which a device that has asked for the credential can complete it; see ReceiptLifetime.
	Receipt string `json:"receipt,omitempty"`
}

// ReceiptLifetime is for how long after its creation a receipt is valid. Its credential then disappears, if it is pending and unattached.
const ReceiptLifetime = time.Hour

func (c *Credential) until() time.Time {
	if c.Receipt == "" || c.Status != Pending || len(c.Policies)+len(c.Devices) > 0 {
		return time.Time{}
	}
	return c.Created.Add(ReceiptLifetime)
}

// A Status says whether a credential is admitted.
type Status string

// The statuses. Only an active credential is admitted, and a revoked one stays revoked.
const (
	Active   Status = "active"
	Inactive Status = "inactive"
	Revoked  Status = "revoked"
	Pending  Status = "pending" // it was made for a device, and awaits its activation
)

// Statuses lists them.
var Statuses = []Status{Active, Inactive, Revoked, Pending}

// maxDevices is how many devices can share a credential.
const maxDevices = 1000

// NewToken returns a random token. It has too many bits to be guessed, so a plain hash protects it.
func NewToken() string { return object.DeviceTokenPrefix + rand.Text() + rand.Text() }

// IsToken reports whether a password has the form of a token.
func IsToken(password string) bool { return strings.HasPrefix(password, object.DeviceTokenPrefix) }

// NewPassword returns an active credential for a secret that a person has chosen. That may be weak, and other devices may have it too. So it
// gets a salt and a slow hash, and only AdmitAs finds it.
func (r *Registry) NewPassword(ctx context.Context, password string) (Credential, error) {
	hash, err := r.o.Authority.HashDevicePassword(ctx, password)
	return Credential{ID: Fingerprint([]byte(NewToken())), PasswordHash: hash, Status: Active}, err
}

// Fingerprint returns the ID of a certificate in DER form, or of a token.
func Fingerprint(secret []byte) string {
	sum := sha256.Sum256(secret)
	return hex.EncodeToString(sum[:])
}

// ownerDigits is how much of an ID is in memory. The document has all of it, so another ID with these 80 bits could only not be registered.
const ownerDigits = 20

func ownerOfCredential(id string) string { return id[:min(len(id), ownerDigits)] }

func (c *Credential) indexes() []string { return prefixed(holdersOf, c.Policies...) }

func (r *Registry) prepareCredential(ctx context.Context, tx *document.Tx, before, c *Credential) error {
	if c == nil {
		return before.checkDetached()
	}
	old := orZero(before)
	switch {
	case !slices.Contains(Statuses, c.Status):
		return Invalid("the status of a credential must be one of %q", Statuses)
	case old.Status == Revoked && c.Status != Revoked:
		return errcode.Wrapf(errcode.Precondition, ErrState, "credential %s is revoked for good: register another", c.ID)
	case len(c.Devices) > maxDevices:
		return errcode.Errorf(errcode.TooMany, "at most %d devices can share a credential", maxDevices)
	case c.Exclusive && len(c.Devices) != 1:
		return Invalid("credential %s cannot be exclusive to one device and also belong to another", c.ID)
	case old.Status == Active && c.Status != Active || len(c.Policies) < len(old.Policies) || len(c.Devices) < len(old.Devices):
		tx.SetEssential()
	}
	if err := c.Touch(tx); err != nil {
		return err
	}
	return checkReferences(ctx, &r.Policies, old.Policies, &c.Policies, maxPolicies)
}

func (c *Credential) checkDetached() error {
	if len(c.Devices) > 0 {
		return errcode.Wrapf(errcode.Precondition, ErrInUse, "credential %s is attached to device %q: detach it first", c.ID, c.Devices[0])
	}
	return nil
}

// SetStatus changes the status of a credential. When it returns, every node refuses a credential that is not active. Its connections end
// within seconds.
func (r *Registry) SetStatus(ctx context.Context, id string, s Status) error {
	return edit(ctx, &r.Credentials, id, func(c *Credential) { c.Status = s })
}

// An attachment is in the credential and in the device, and counts only while it is in both. So a call that has failed between the two
// grants nothing, and can be repeated.

// Attach gives a device a credential.
func (r *Registry) Attach(ctx context.Context, device, id string, exclusive bool) error {
	_, err := r.Devices.Get(ctx, device)
	if err := cmp.Or(err, r.Devices.CheckUndeclared(device)); err != nil {
		return err
	}
	err = edit(ctx, &r.Credentials, id, func(c *Credential) {
		c.Devices = append(Without(c.Devices, device), device)
		c.Exclusive = exclusive || c.Certificate == nil || c.Exclusive && len(c.Devices) > 1
	})
	if err != nil {
		return err
	}
	return edit(ctx, &r.Devices, device, func(d *Device) { d.Credentials = append(Without(d.Credentials, id), id) })
}

// TakeCredential takes a credential from a device, and deletes it unless another device has it. The device lists the credential until the
// end, so that a request which was interrupted finds it again.
func (r *Registry) TakeCredential(ctx context.Context, device, id string) (deleted bool, err error) {
	c, err := r.Credentials.Update(ctx, id, func(c *Credential) error {
		c.Devices = Without(c.Devices, device)
		c.Exclusive = c.Exclusive && len(c.Devices) > 0
		if len(c.Devices) == 0 && c.Status == Active {
			c.Status = Inactive
		}
		return nil
	})
	if err == nil && len(c.Devices) == 0 {
		err = r.Credentials.Delete(ctx, id, nil)
		deleted = err == nil
	}
	if err := IgnoreAbsence(err); err != nil {
		return false, err
	}
	return deleted, r.Detach(ctx, device, id)
}

// Detach is the reverse of Attach. It fails for absence only if neither the device nor the credential exists.
func (r *Registry) Detach(ctx context.Context, device, id string) error {
	noDevice := edit(ctx, &r.Devices, device, func(d *Device) { d.Credentials = Without(d.Credentials, id) })
	if err := IgnoreAbsence(noDevice); err != nil {
		return err
	}
	err := edit(ctx, &r.Credentials, id, func(c *Credential) {
		c.Devices = Without(c.Devices, device)
		c.Exclusive = c.Exclusive && len(c.Devices) > 0
	})
	if noDevice == nil {
		return IgnoreAbsence(err)
	}
	return err
}
