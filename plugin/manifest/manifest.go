// Package manifest has a broker's topology as files of Kubernetes objects: it reads them, writes them, and makes
// them from a broker's objects. Only controllers/topology defines the meaning of an object for a broker: every
// object made here is translated back by it and compared.
package manifest

import (
	"cmp"
	"fmt"
	"io"

	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/yaml"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
)

// Write writes objects as a stream of YAML documents. The same objects always give the same bytes.
func Write[O client.Object](w io.Writer, objects []O) error {
	for i, o := range objects {
		b, err := yaml.Marshal(o)
		if err != nil {
			return fmt.Errorf("write %s %s: %w", o.GetObjectKind().GroupVersionKind().Kind, o.GetName(), err)
		}
		if i > 0 {
			b = append([]byte("---\n"), b...)
		}
		if _, err := w.Write(b); err != nil {
			return err
		}
	}
	return nil
}

// Default sets the defaults of the CRDs, for objects that were not sent to an API server.
func Default(o v1.Topology) {
	if vhost := specField(o, "VHost"); vhost.IsValid() && vhost.IsZero() {
		vhost.SetString("/")
	}
	switch o := o.(type) {
	case *v1.Policy:
		o.Spec.ApplyTo = cmp.Or(o.Spec.ApplyTo, "all")
	case *v1.OperatorPolicy:
		o.Spec.ApplyTo = cmp.Or(o.Spec.ApplyTo, "queues")
	case *v1.Exchange:
		o.Spec.Type = cmp.Or(o.Spec.Type, "direct")
	case *v1.Binding:
		o.Spec.DestinationType = cmp.Or(o.Spec.DestinationType, "queue")
	case *v1.User:
		if r := o.Spec.PasswordSecretRef; r != nil {
			r.Key = cmp.Or(r.Key, "password")
		}
	}
}
