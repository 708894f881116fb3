package topology

import (
	"context"
	"encoding/base64"
	"encoding/hex"
	"fmt"
	"maps"
	"strconv"
	"strings"

	corev1 "k8s.io/api/core/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/connection"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// A user's shared access key lives in its binding, as a generated password does, and goes to the broker together with the password.

const (
	// annotationKeyRevision is the spec.accessKey.revision whose key the binding has.
	annotationKeyRevision = "messaging.turnstone.dev/key-revision"
	// keyVersionMark precedes the version of the key in status.passwordVersion.
	keyVersionMark = "+key:"
)

// accessKey has the shared access keys of a user for the broker and for its binding.
type accessKey struct {
	current  string
	previous string // set until the binding has its successor
	version  string // identifies the current key without revealing it
	removed  bool   // the User had a key, and has none now; the keys of other users were set in the broker, and stay
}

// passwordVersion returns status.passwordVersion of a user.
func (e *entry) passwordVersion() string { return e.secret.version + e.accessKey.version }

// awaitKeyStorage delays users with keys until all pods of their MessageBroker can store keys.
func (s *scope) awaitKeyStorage() {
	if s.broker == nil || takesKeys(s.broker) || s.isExternal() { // the listeners of an external broker are not known
		return
	}
	why := "the MessageBroker has no listener for access keys: add serviceBus: {} or fleets to its spec"
	if resource.StoresKeys(s.broker) {
		why = "not all pods of the MessageBroker have restarted for its spec.serviceBus or spec.fleets"
	}
	for _, e := range s.entries {
		if u, ok := e.object.(*v1.User); ok && u.Spec.AccessKey != nil && !e.decided && !e.deleting {
			e.decide(condition.Waiting(condition.ServiceBusMissing, why))
		}
	}
}

// takesKeys reports whether a MessageBroker has clients with keys, and all its pods can store those.
func takesKeys(b *v1.MessageBroker) bool {
	e := b.Status.Endpoints
	return e != nil && resource.StoresKeys(b) && (e.ServiceBus != "" || e.Devices != "")
}

// loadAccessKey determines the keys of a user from its binding, which may be nil. A key that an existing binding is to get follows from
// that binding: if the operator ends before the binding has it, the next run generates the same.
func (r *Reconciler) loadAccessKey(ctx context.Context, s *scope, e *entry, u *v1.User, had *corev1.Secret) error {
	k := &e.accessKey
	if u.Spec.AccessKey == nil {
		k.removed = strings.Contains(u.Status.PasswordVersion, keyVersionMark) || had != nil && len(had.Data[resource.KeyAccessKey]) > 0
		return nil
	}
	if e.planned && had == nil {
		return nil // one would be generated
	}
	key, err := r.key(ctx, s)
	if err != nil {
		return r.newBroker(e, err)
	}
	if had == nil {
		k.current = object.NewAccessKey()
	} else if k.current = string(had.Data[resource.KeyAccessKey]); k.current == "" || had.Annotations[annotationKeyRevision] != keyRevisionText(u) {
		k.previous = k.current
		next := code(key, fmt.Sprintf("key\x00%s\x00%d\x00%s\x00%s", had.UID, u.Generation, had.Data[resource.KeyPassword], k.previous))
		k.current = base64.StdEncoding.EncodeToString(next)
	}
	const bytes = 8
	k.version = keyVersionMark + hex.EncodeToString(code(key, k.current)[:bytes])
	return nil
}

// keyRevisionText returns spec.accessKey.revision in the form of the annotation: no annotation is the first one.
func keyRevisionText(u *v1.User) string {
	if u.Spec.AccessKey == nil || u.Spec.AccessKey.Revision == 0 {
		return ""
	}
	return strconv.Itoa(int(u.Spec.AccessKey.Revision))
}

// addTo adds the key to a user's binding. The listeners of an external broker are not known, so its users get the key alone.
func (k accessKey) addTo(binding *corev1.Secret, broker *v1.MessageBroker, u *v1.User) {
	if k.current == "" {
		return
	}
	binding.Data[resource.KeyAccessKey] = []byte(k.current)
	if _, external := connection.SecretOf(broker.Name); external {
		return
	}
	if broker.Spec.ServiceBus != nil && len(binding.Data[resource.KeyHost]) > 0 {
		binding.Data[resource.KeyConnectionString] = []byte(resource.ConnectionString(broker, string(binding.Data[resource.KeyHost]), u.NameInBroker(), k.current))
	}
	maps.Copy(binding.Data, resource.AWSVariables(broker, string(binding.Data[resource.KeyVirtualHost]), u.NameInBroker(), k.current))
}
