package catalog

import (
	"bytes"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// differences returns the fields in which an object would change; before is nil when it does not exist. Of passwords and keys
// it reports only that another is set.
func differences(before *object.Object, wanted object.Object) []object.Difference {
	var was object.Object
	if before != nil {
		was = *before
	}
	out, err := object.Differences(was, wanted)
	if err != nil {
		panic(fmt.Sprintf("catalogue contains an invalid object: %v", err))
	}
	if wanted.Kind == object.KindUser && before != nil && Stored[object.UserSpec](before).PasswordHash != Stored[object.UserSpec](&wanted).PasswordHash {
		out = append(out, object.Difference{Field: "password", Old: `"(one)"`, New: `"(another)"`})
	}
	if wanted.Kind == object.KindUser && before != nil && Stored[object.UserSpec](before).SealedKeys != Stored[object.UserSpec](&wanted).SealedKeys {
		out = append(out, object.Difference{Field: "keys", Old: `"(one)"`, New: `"(another)"`})
	}
	if wanted.Kind == object.KindDevice && before != nil && Stored[object.DeviceSpec](before).DeviceCredential != Stored[object.DeviceSpec](&wanted).DeviceCredential {
		out = append(out, object.Difference{Field: "credential", Old: `"(one)"`, New: `"(another)"`})
	}
	if wanted.Kind.HasSecrets() && before != nil && len(out) == 0 && !bytes.Equal(before.Spec, wanted.Spec) {
		out = append(out, object.Difference{Field: "secrets", Old: `"(one)"`, New: `"(another)"`})
	}
	return out
}

// explained returns the differences, if the caller asked for them.
func (d *Draft) explained(before *object.Object, wanted object.Object) []object.Difference {
	if !d.explain {
		return nil
	}
	return differences(before, wanted)
}

// pristine reports whether an object is the default virtual host of a new broker: its first owner may change its settings.
func pristine(o *object.Object) bool {
	return o.Kind == object.KindVirtualHost && o.Name == object.DefaultVirtualHost && string(o.Spec) == "{}"
}

// Differs returns the conflict with an existing object that has no owner and other settings.
func Differs(before *object.Object, differ []object.Difference) object.Result {
	message := fmt.Sprintf("%s already exists without an owner and with different settings: %s", before.Key, differ[0])
	if more := len(differ) - 1; more > 0 {
		message += fmt.Sprintf(" (and %d more fields)", more)
	}
	return object.Result{
		Key: before.Key, Outcome: object.Conflict, Reason: object.ReasonDiffers, Revision: before.Revision, Differences: differ,
		Message: message + ": match its settings, or adopt it",
	}
}
