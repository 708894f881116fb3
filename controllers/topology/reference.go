package topology

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"

	"k8s.io/apimachinery/pkg/types"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/connection"
)

// brokerOf returns the broker of an object: a MessageBroker, or a name made by connection.External. It is the key of
// a reconcile, of its worker and of its change stream.
func brokerOf(o client.Object) types.NamespacedName {
	ref := o.(v1.Topology).Reference()
	key := types.NamespacedName{Namespace: o.GetNamespace(), Name: ref.Name}
	switch {
	case ref.ConnectionSecret != nil:
		key.Name = connection.External(ref.ConnectionSecret.Name)
	case ref.Namespace != "":
		key.Namespace = ref.Namespace
	}
	return key
}

// brokerText returns a broker's name for people.
func brokerText(key types.NamespacedName) string {
	if secret, ok := connection.SecretOf(key.Name); ok {
		return fmt.Sprintf("the broker of connection Secret %q", secret)
	}
	return fmt.Sprintf("MessageBroker %q", key.Name)
}

// findExternal makes a MessageBroker for a broker with only a connection Secret. One without objects is dropped.
func (r *Reconciler) findExternal(key types.NamespacedName, s *scope) {
	if !r.index.named(s.brokerState) {
		r.streams.end(key)
		r.options.Connections.Drop(key)
		return
	}
	s.broker = &v1.MessageBroker{}
	s.broker.Namespace, s.broker.Name = key.Namespace, key.Name
}

// deleteByLast completes deletions by the previous connection of a broker whose connection Secret was deleted or is
// invalid, so that a Secret may be deleted together with its objects; without one, the deletion waits a while.
func (r *Reconciler) deleteByLast(ctx context.Context, s *scope, err error) {
	if !errors.As(err, new(*connection.SecretError)) {
		return
	}
	if s.admin, s.incarnation = r.options.Connections.Last(s.brokerState.key), s.brokerState.incarnation; s.admin == nil {
		return
	}
	var going []*entry
	for _, e := range s.entries {
		if e.deleting && !e.planned && !e.decided && !e.released && e.failed == nil {
			going = append(going, e)
		}
	}
	if err := r.apply(ctx, s, going); err != nil {
		log.FromContext(ctx).Info("cannot delete objects by their previous connection", "reason", err.Error())
	}
	s.admin = nil // it serves for nothing else
}

// unreachedText returns the message for objects whose broker cannot be reached. A connection Secret may name any
// server, so a server is quoted only after it has answered as a broker does.
func (s *scope) unreachedText(err error) string {
	key := s.brokerState.key
	if bad, ok := errors.AsType[*connection.SecretError](err); ok {
		return bad.Text
	}
	why := reasonOf(err)
	if _, external := connection.SecretOf(key.Name); external && (s.admin == nil || s.brokerState.proven != s.admin) {
		why = unquotedReason(err)
	}
	return fmt.Sprintf("%s does not answer: %s", brokerText(key), why)
}

// unquotedReason is reasonOf without any text of the response. Errors of net/http and of decoders quote it too.
func unquotedReason(err error) string {
	const foreign = "this is not a Turnstone admin API, or a proxy is in front of it"
	var api *admin.Error
	switch {
	case errors.As(err, &api) && refusal(err) == condition.CredentialsRejected:
		return fmt.Sprintf("HTTP %d: it refuses the credentials of the Secret", api.Status)
	case api != nil:
		return fmt.Sprintf("HTTP %d: %s", api.Status, foreign)
	case errors.As(err, new(*net.OpError)), errors.As(err, new(*tls.CertificateVerificationError)), errors.Is(err, http.ErrSchemeMismatch),
		errors.Is(err, context.DeadlineExceeded), errors.Is(err, io.EOF):
		return reasonOf(err)
	}
	return foreign
}

// refusal returns the reason for objects whose broker cannot be reached.
func refusal(err error) string {
	switch bad, isBad := errors.AsType[*connection.SecretError](err); {
	case isBad && bad.Missing:
		return condition.SecretNotFound
	case isBad:
		return condition.InvalidConnection
	case admin.HasStatus(err, http.StatusUnauthorized, http.StatusForbidden):
		return condition.CredentialsRejected
	}
	return condition.BrokerUnavailable
}

// certain reports whether another call soon is useless: the objects get their status at once.
func certain(err error) bool {
	return errors.As(err, new(*connection.SecretError)) || errors.Is(err, connection.ErrHibernated)
}

// errorClass returns the part of an error whose change requires new statuses: it is the same for all texts of an unreachable network.
func errorClass(err error) string {
	var bad *connection.SecretError
	switch {
	case errors.As(err, &bad):
		return bad.Text
	case errors.Is(err, connection.ErrHibernated):
		return connection.ErrHibernated.Error()
	}
	return refusal(err)
}
