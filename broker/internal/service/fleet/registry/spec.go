package registry

import (
	"cmp"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/auth/devicepolicy"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// These functions hold the specs of objects to the limits of entries. They do not look at the registry.

// CheckStatements returns an error that names the first invalid statement.
func CheckStatements(all []object.DeviceStatement) error {
	if len(all) == 0 {
		return errors.New("a policy needs statements or a document")
	}
	return devicepolicy.Check(Recode[[]devicepolicy.Statement](all))
}

// CheckGroup checks a spec, and sorts its policies.
func CheckGroup(s *object.DeviceGroupSpec) error {
	if s.Parent != "" && !IsName(s.Parent) {
		return CheckName(groups, s.Parent)
	}
	return cmp.Or(CheckDescription(s.Description), CheckPairs("attributes", s.Attributes), checkNames(policies, &s.Policies, maxPolicies))
}

// CheckDevice checks a spec, sorts its lists, and gives its credential the stored form. It returns the credential's ID; empty for none.
func CheckDevice(s *object.DeviceSpec) (id string, _ error) {
	if s.Type != "" && !IsName(s.Type) {
		return "", CheckName(types, s.Type)
	}
	err := cmp.Or(CheckPairs("attributes", s.Attributes), checkNames(groups, &s.Groups, maxGroups), checkNames(policies, &s.Policies, maxPolicies))
	if err = cmp.Or(err, checkCredential(s.DeviceCredential)); err != nil {
		return "", err
	}
	if s.Token != "" {
		s.Token, s.TokenID = "", Fingerprint([]byte(s.Token))
	}
	c, err := credentialIn(s.DeviceCredential)
	s.Certificate = c.PEM() // without a private key that the text may have had
	return c.ID, err
}

func checkCredential(c object.DeviceCredential) error {
	const maxTokenBytes, idBytes = 1024, 32
	id, _ := hex.DecodeString(c.TokenID)
	switch random := len(c.Token) - len(object.DeviceTokenPrefix); {
	case c.Token != "" && c.TokenID != "", c.Token+c.TokenID != "" && c.Certificate != "":
		return errors.New("token, tokenId and certificate are mutually exclusive: write one of them")
	case c.Token != "" && (!IsToken(c.Token) || random < object.MinDeviceTokenBytes || random > maxTokenBytes):
		return fmt.Errorf("a token must be %s and %d to %d random characters", object.DeviceTokenPrefix, object.MinDeviceTokenBytes, maxTokenBytes)
	case strings.TrimSpace(c.Token) != c.Token:
		return errors.New("a token must not end with a space or a line break")
	case c.TokenID != "" && (len(id) != idBytes || hex.EncodeToString(id) != c.TokenID):
		return errors.New("tokenId must be the SHA-256 of a token, in 64 hexadecimal digits in lower case")
	}
	return nil
}

func checkNames(noun string, names *[]string, limit int) error {
	*names = slices.Compact(slices.Sorted(slices.Values(*names)))
	if len(*names) > limit {
		return fmt.Errorf("at most %d of the kind %s can be attached", limit, noun)
	}
	for _, name := range *names {
		if err := CheckName(noun, name); err != nil {
			return err
		}
	}
	return nil
}

// CheckTaker returns why the object of a device cannot have a credential, whose ID is empty if the request has none. An object has only one
// credential, and takes none from others. It reads this node's replicas.
func (r *Registry) CheckTaker(device, id string) error {
	d, err := r.Devices.Peek(device)
	if err != nil {
		return err
	}
	isOther := func(has string) bool { return has != id }
	if d != nil && r.Devices.CheckUndeclared(device) == nil && slices.ContainsFunc(d.Credentials, isOther) {
		return Invalid("device %q is in the registry with another credential, which would stop working: declare it with that credential, or detach that first", device)
	}
	if id == "" {
		return nil
	}
	switch c, err := r.Credentials.Peek(id); {
	case c == nil:
		return err
	case c.Status == Revoked:
		return Invalid("credential %s is revoked for good: declare another", id)
	case !slices.Equal(c.Devices, []string{device}):
		return Invalid("credential %s is in the registry, and is not that of device %q alone: declare another, or delete it first", id, device)
	}
	return nil
}
