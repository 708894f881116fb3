package topology

import (
	"context"
	"fmt"
	"strings"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// An end of a link that names a User reads that User's binding. Its password goes only to the link's broker and to the address beside
// it, so the binding needs labelShared only where a User's own Secret would; see mayLeave.

// secretOfUser and the name of a User stand for the User's binding, where the name of a Secret is expected. No Secret has such a name.
const secretOfUser = "User/"

// misusedPrefix returns a name of a Secret in a spec that begins with secretOfUser; empty if there is none. Such a reference would
// send a user's password to an address of the author's choice.
func misusedPrefix(l v1.Runner) string {
	for _, end := range l.Ends() {
		end.UserRef = nil
		for _, f := range secretFieldsOf(end, new(object.LinkEnd)) {
			if strings.HasPrefix(f.ref.Name, secretOfUser) {
				return f.ref.Name
			}
		}
	}
	return ""
}

// linkKeys are the keys of a binding that a link reads. A copy of another key under such a name could pass a password off as a URL.
var linkKeys = []string{"amqp_url", "amqps_url", "mqtt_url", "mqtts_url", resource.KeyCA}

// schemeOf returns the scheme without TLS for the protocol of an end.
func schemeOf(protocol string) string {
	if strings.HasPrefix(protocol, "mqtt") {
		return "mqtt"
	}
	return "amqp"
}

func isSecure(url string) bool {
	return strings.HasPrefix(url, "amqps:") || strings.HasPrefix(url, "mqtts:")
}

// valueOfUser returns the authority in a User's binding, or the URL for a scheme, and the version of that value. The state is set
// if there is no such value yet.
func (r *Reconciler) valueOfUser(ctx context.Context, s *scope, namespace, name, key string) (value, version string, why *condition.State, err error) {
	wait := func(reason, format string, args ...any) (string, string, *condition.State, error) {
		return "", "", new(condition.Waiting(reason, fmt.Sprintf(format, args...))), nil
	}
	u, err := r.index.user(namespace, name)
	if err != nil {
		return "", "", nil, err
	}
	if u == nil {
		return wait(condition.Missing, "User %q does not exist in namespace %q", name, namespace)
	}
	b, err := r.readBinding(ctx, u, u.SecretTemplate().Name)
	switch {
	case err != nil:
		return "", "", nil, err
	case b == nil || !metav1.IsControlledBy(b, u):
		return wait(condition.Missing, "User %q has no Secret yet: its status says why", name)
	case len(b.Data[resource.KeyPassword]) == 0:
		return wait(condition.SecretNotFound, "the Secret of User %q has no password: name a User that is no service account and has no passwordHashSecretRef", name)
	case b.Annotations[annotationSource]+b.Annotations[annotationCopied] != "" && brokerOf(u) != s.brokerState.key && !mayLeave(s, b):
		return wait(condition.SecretNotShared, "the password of User %q comes from another Secret, and would be sent to a broker outside of namespace %q: "+
			"to allow that, give that Secret and the User's spec.secret.metadata the label %s=true", name, namespace, labelShared)
	}
	version = sourceOf(fmt.Sprintf("%s/%s", b.UID, b.ResourceVersion), key, b.Name)
	if key == resource.KeyCA {
		return string(b.Data[key]), version, nil, nil
	}
	for _, scheme := range []string{key + "s", key} {
		if url := strings.TrimSpace(string(b.Data[scheme+"_url"])); url != "" {
			return url, version, nil, nil
		}
	}
	return wait(condition.SecretNotFound, "the Secret of User %q has neither %ss_url nor %[2]s_url: its broker needs such a listener, or its connection Secret the key ports", name, key)
}

// user returns a User of any broker; nil if there is none.
func (x *index) user(namespace, name string) (*v1.User, error) {
	o, err := x.objectOf(idOf(userKind, namespace, name))
	u, _ := o.(*v1.User)
	return u, err
}

// objectOf returns an object of any broker; nil if there is none.
func (x *index) objectOf(i id) (v1.Topology, error) {
	x.mu.Lock()
	r := x.records.get(i)
	x.mu.Unlock()
	if r == nil {
		return nil, nil
	}
	return x.object(r)
}
