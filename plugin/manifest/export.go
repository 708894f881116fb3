package manifest

import (
	"bytes"
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	admin "github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/resource"
	"github.com/turnstone-mq/turnstone/controllers/topology"
)

// Target has the namespace and the broker of new manifests.
type Target struct {
	Namespace string // empty leaves it to the user who applies them
	Broker    string
}

// Source is an object of a broker and its origin, for reports; empty is the broker.
type Source struct {
	object.Object
	At string
	// Declared is the Kubernetes object of the resource; nil for none. The manifest keeps those of its fields that the broker lacks.
	Declared v1.Topology
}

// lostCredential is what an export says about every device.
const lostCredential = "the manifest has none, so the operator generates a token: to keep the present one, name it in tokenSecretRef or certificateSecretRef"

// Export returns manifests for a broker's objects, in the order of keys. Objects that every broker has by default
// are left out without a report; objects and fields that a manifest cannot have are reported as skipped. The
// permissions and links of a user with a manifest refer to that, so that they wait for it.
func Export(sources []Source, t Target) (out []v1.Topology, skipped []admin.Skipped) {
	objects := make([]object.Object, len(sources))
	for i, s := range sources {
		objects[i] = s.Object
	}
	isOfLink := OfLinks(objects)
	sources = slices.DeleteFunc(slices.Clone(sources), func(s Source) bool {
		if s.At != "" && s.Kind == object.KindUser && firstUser(s.Name) {
			skipped = append(skipped, admin.Skipped{What: s.At, Why: "the operator gives every broker a user of this name with a password of its own: give this one another name"})
		}
		return builtIn(s.Object) || isOfLink(s.Object)
	})
	slices.SortFunc(sources, func(a, b Source) int { return a.Compare(b.Key) })
	subjects := make([]subject, len(sources))
	for i, s := range sources {
		subjects[i] = subject{key: s.Key, had: refName(s.Ref), base: baseOf(s.Object)}
	}
	names := nameAll(subjects)
	users := make(map[string]*v1.User) // by their names in the broker; they come before permissions
	for i, s := range sources {
		made, err := t.make(s, names[i], users)
		if err != nil {
			skipped = append(skipped, admin.Skipped{What: cmp.Or(s.At, s.Key.String()), Why: err.Error()})
			continue
		}
		if u, ok := made.(*v1.User); ok {
			users[s.Name] = u
		}
		if l, ok := made.(v1.Runner); ok {
			if why := missingSecret(l, s); why != "" {
				skipped = append(skipped, admin.Skipped{What: cmp.Or(s.At, s.Key.String()) + " secrets", Why: why})
			}
		}
		if s.Kind == object.KindDevice && s.Ref == "" { // otherwise it has a Secret already
			skipped = append(skipped, admin.Skipped{What: cmp.Or(s.At, s.Key.String()) + " credential", Why: lostCredential})
		}
		out = append(out, made)
	}
	return out, skipped
}

func (t Target) make(s Source, name string, users map[string]*v1.User) (v1.Topology, error) {
	o := s.Object
	if name == "" {
		return nil, fmt.Errorf("no Kubernetes object name can be derived from its name")
	}
	if kinds[o.Kind] == nil {
		return nil, fmt.Errorf("kind %q has no Kubernetes object", o.Kind)
	}
	made, err := kinds[o.Kind](o)
	if err != nil {
		return nil, err
	}
	made.SetName(name)
	made.SetNamespace(t.Namespace)
	made.GetObjectKind().SetGroupVersionKind(v1.GroupVersion.WithKind(string(o.Kind)))
	Place(made, t.Broker)
	if inBroker := specField(made, "Name"); inBroker.IsValid() && o.Name != name { // permissions and bindings have none
		inBroker.SetString(o.Name)
	}
	if u, ok := made.(*v1.User); ok { // with a name, a service account would get a password
		if account, ok := strings.CutPrefix(o.Name, v1.ServiceAccountUser(t.Namespace, "")); ok {
			u.Spec.Name, u.Spec.ServiceAccountName = "", account
		} else if strings.HasPrefix(o.Name, v1.ServiceAccountPrefix) {
			return nil, fmt.Errorf("it is a service account, whose User must be in its namespace: export with --with-namespace if that is the broker's, or create a User with serviceAccountName there")
		}
	}
	byName := make(map[string]*v1.User)
	if p, ok := made.(*v1.Permission); ok && users[o.Name] != nil {
		u := users[o.Name]
		p.Spec.User, p.Spec.UserRef = "", &v1.LocalReference{Name: u.Name}
		byName[u.Name] = u
	}
	if l, ok := made.(v1.Runner); ok {
		user, _ := l.ActsAs()
		if u := users[user]; u != nil {
			l.ActAs(&v1.LocalReference{Name: u.Name})
			byName[u.Name] = u
		}
		if err := referToSecrets(l, s); err != nil {
			return nil, err
		}
	}
	back, err := topology.Translate(made, byName)
	if err != nil {
		return nil, err
	}
	if err := same(topology.Conceal(made, o), back); err != nil {
		return nil, err
	}
	keepDeclared(made, s.Declared)
	return made, nil
}

// onlyInKubernetes are the fields of specs that a broker does not have.
var onlyInKubernetes = []string{
	"DriftPolicy", "OwnershipPolicy", "Adopt", "DeletionPolicy", "Secret", "PasswordSecretRef", "PasswordHashSecretRef", "PasswordRevision", "RotationOverlap", "AccessKey",
	"TokenSecretRef", "CertificateSecretRef",
}

// keepDeclared copies those fields from an object, which may be nil. Without them, applying a manifest would replace credentials.
func keepDeclared(made, declared v1.Topology) {
	if reflect.TypeOf(made) != reflect.TypeOf(declared) {
		return
	}
	for _, name := range onlyInKubernetes {
		if field := specField(made, name); field.IsValid() && !isDefault(declared, specField(declared, name).Interface()) {
			field.Set(specField(declared, name))
		}
	}
}

// isDefault reports whether the API server fills in a value of one of those fields by itself.
func isDefault(o v1.Topology, value any) bool {
	switch value := value.(type) {
	case v1.DeletionPolicy:
		switch o.(type) {
		case *v1.Queue, *v1.VirtualHost, *v1.Device, v1.Runner:
			return value == v1.DeletionDeleteIfEmpty
		}
		return value == v1.DeletionDelete
	case *metav1.Duration:
		return value != nil && value.Duration == time.Hour
	}
	return value == v1.DriftCorrect || value == v1.OwnershipExclusive
}

// same returns an error with the difference between a manifest and its original.
func same(o, back object.Object) error {
	if back.Key != o.Key {
		return fmt.Errorf("it would become %s", back.Key)
	}
	want, err := sameMeaning(o).Canonical()
	if err != nil {
		return err
	}
	have, err := back.Canonical()
	if err != nil {
		return err
	}
	if !bytes.Equal(want, have) {
		return fmt.Errorf("a Kubernetes object cannot express all of it: %s would become %s", want, have)
	}
	return nil
}

// sameMeaning returns an object as its manifest states it: a policy with its default, a queue with its type, and a virtual host without
// its protection from deletion, which is the manifest's deletionPolicy. No manifest holds a link or a rule.
func sameMeaning(o object.Object) object.Object {
	switch o.Kind {
	case object.KindVirtualHost:
		return edited(o, func(s *object.VirtualHostSpec) { s.ProtectedFromDeletion = false })
	case object.KindQueue:
		return edited(o, func(s *object.QueueSpec) { s.TypeIsDefault = false })
	case object.KindLink:
		return edited(o, func(s *object.LinkSpec) {
			s.Held, s.Federation.Sets = false, slices.Sorted(slices.Values(s.Federation.Sets))
		})
	case object.KindRule:
		return edited(o, func(s *object.RuleSpec) { s.Held = false })
	case object.KindPolicy, object.KindOperatorPolicy:
		return edited(o, func(s *object.PolicySpec) { s.ApplyTo = appliesTo(o.Kind, s.ApplyTo) })
	}
	return o
}

// edited returns an object with a changed spec, unless the spec is invalid.
func edited[S any](o object.Object, edit func(*S)) object.Object {
	s, err := object.Decode[S](o)
	if err != nil {
		return o
	}
	edit(&s)
	if changed, err := object.New(o.Kind, o.VirtualHost, o.Name, s); err == nil {
		o.Spec = changed.Spec
	}
	return o
}

// Place sets the broker of an object.
func Place(o v1.Topology, broker string) {
	specField(o, "BrokerRef").Addr().Interface().(*v1.BrokerReference).Name = broker
}

// specField returns a field of an object's spec; the zero Value if the kind has no such field.
func specField(o v1.Topology, name string) reflect.Value {
	return reflect.ValueOf(o).Elem().FieldByName("Spec").FieldByName(name)
}

// refName returns the name of the Kubernetes object that an object already has.
func refName(ref string) string {
	_, name, ok := strings.Cut(topology.ObjectOf(ref), "/")
	if !ok || strings.ContainsAny(name, "/ ,") {
		return ""
	}
	return name
}

// builtIn reports whether the operator makes an object in every broker: the virtual host "/" and two users with
// every permission in it.
func builtIn(o object.Object) bool {
	switch o.Kind {
	case object.KindVirtualHost:
		s, err := object.Decode[object.VirtualHostSpec](o)
		return err == nil && o.Name == "/" && o.Owner == "" && s.Description == "" && s.MaxConnections == 0 && s.MaxQueues == 0 && len(s.Events) == 0 && s.DefaultQueueType == "" && s.TopicMapping == ""
	case object.KindUser:
		s, err := object.Decode[object.UserSpec](o)
		return err == nil && firstUser(o.Name) && !s.Disabled
	case object.KindPermission:
		s, err := object.Decode[object.PermissionSpec](o)
		return err == nil && firstUser(o.Name) && o.VirtualHost == "/" && s.Configure == ".*" && s.Write == ".*" && s.Read == ".*" && len(s.Topics)+len(s.Roles) == 0
	}
	return false
}

// OfLinks returns a function that reports whether a link or a rule has made one of some objects for its own use: the queue in which it
// gathers messages, or a binding of that queue.
func OfLinks(all []object.Object) func(object.Object) bool {
	buffers := map[object.Key]bool{}
	for _, o := range all {
		if o.Owner == object.LinkOwner {
			buffers[o.Key] = true
		}
	}
	return func(o object.Object) bool {
		if o.Kind != object.KindBinding || o.Owner != "" {
			return buffers[o.Key]
		}
		b, err := object.Decode[object.BindingSpec](o)
		return err == nil && b.DestinationType != object.DestinationExchange && buffers[object.Key{Kind: object.KindQueue, VirtualHost: o.VirtualHost, Name: b.Destination}]
	}
}

func firstUser(name string) bool { return name == resource.AdminUser || name == resource.DefaultUser }
