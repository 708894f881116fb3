package broker

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"maps"
	"reflect"
	"slices"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/labels"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"
	"k8s.io/apimachinery/pkg/util/sets"
	"k8s.io/client-go/util/csaupgrade"
	"k8s.io/client-go/util/retry"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// annotationApplied is a hash of the newest applied declaration. With it, an object that still has all declared
// fields, and whose declaration has not changed, needs no call: a restart of the operator writes nothing.
const annotationApplied = "messaging.turnstone.dev/applied"

// apply creates or updates an object by server-side apply.
func (s *scope) apply(ctx context.Context, wanted client.Object) error {
	s.own(wanted)
	resource.Inherit(wanted, s.given.InheritedMetadata)
	u, err := declaration(wanted)
	if err != nil {
		return fmt.Errorf("%s: %w", describe(wanted), err)
	}
	observed, found, err := s.observe(ctx, wanted)
	if err != nil {
		return err
	}
	if found && holds(observed, u) {
		return nil
	}
	if found {
		err = s.mergeManagers(ctx, u)
	}
	if err == nil {
		err = s.Client.Apply(ctx, client.ApplyConfigurationFromUnstructured(u.DeepCopy()), Owner, client.ForceOwnership)
	}
	if found && apierrors.IsInvalid(err) {
		// An element that another client added to a list that is merged by key contradicts the declaration. A merge
		// patch replaces whole lists.
		err = s.Client.Patch(ctx, u.DeepCopy(), client.Merge, Owner)
	}
	if err != nil {
		return fmt.Errorf("apply %s: %w", describe(wanted), err)
	}
	return nil
}

// mergeManagers lets the next apply remove fields that the operator wrote by a merge patch. The API server assigns
// those to a second manager of the same name, and apply removes only fields without another manager. It must precede
// the apply: afterwards the object holds its declaration, and nothing would repeat a merge that has failed.
func (s *scope) mergeManagers(ctx context.Context, u *unstructured.Unstructured) error {
	patched := func(e metav1.ManagedFieldsEntry) bool {
		return e.Manager == string(Owner) && e.Operation == metav1.ManagedFieldsOperationUpdate
	}
	return retry.RetryOnConflict(retry.DefaultRetry, func() error {
		o := &unstructured.Unstructured{}
		o.SetGroupVersionKind(u.GroupVersionKind())
		if err := s.Live.Get(ctx, client.ObjectKeyFromObject(u), o); err != nil { // the cache has no managers
			return client.IgnoreNotFound(err)
		}
		if !slices.ContainsFunc(o.GetManagedFields(), patched) { // csaupgrade would return a patch that only encodes the fields anew
			return nil
		}
		patch, err := csaupgrade.UpgradeManagedFieldsPatch(o, sets.New(string(Owner)), string(Owner))
		if err != nil || patch == nil {
			return err
		}
		return s.Client.Patch(ctx, o, client.RawPatch(types.JSONPatchType, patch), Owner)
	})
}

// patchMetadata changes the labels and annotations of an object, and writes them unless they stay the same.
func (s *scope) patchMetadata(ctx context.Context, o client.Object, owner client.FieldOwner, change func(metav1.Object)) error {
	before := o.DeepCopyObject().(client.Object)
	change(o)
	if maps.Equal(before.GetLabels(), o.GetLabels()) && maps.Equal(before.GetAnnotations(), o.GetAnnotations()) {
		return nil
	}
	return s.patch(ctx, "annotate", o, client.MergeFrom(before), owner)
}

// patch writes a change of an object. Its error names the operation, such as "scale", and then the object.
func (s *scope) patch(ctx context.Context, operation string, o client.Object, p client.Patch, owner client.FieldOwner) error {
	if err := s.Client.Patch(ctx, o, p, owner); err != nil {
		return fmt.Errorf("%s %s %s: %w", operation, reflect.TypeOf(o).Elem().Name(), o.GetName(), err)
	}
	return nil
}

// ifUnchanged returns a merge patch that fails if the object has changed since it was read as before.
func ifUnchanged(before client.Object) client.Patch {
	return client.MergeFromWithOptions(before, client.MergeFromWithOptimisticLock{})
}

// withAnnotation returns the change for patchMetadata that sets an annotation.
func withAnnotation(key, value string) func(metav1.Object) {
	return func(o metav1.Object) { o.SetAnnotations(labels.Merge(o.GetAnnotations(), labels.Set{key: value})) }
}

func (s *scope) own(o client.Object) {
	o.SetOwnerReferences([]metav1.OwnerReference{{
		APIVersion: v1.GroupVersion.String(), Kind: "MessageBroker", Name: s.broker.Name, UID: s.broker.UID, Controller: new(true),
	}})
}

// observe returns the existing object. It refuses one that belongs to another owner.
func (s *scope) observe(ctx context.Context, wanted client.Object) (client.Object, bool, error) {
	o := reflect.New(reflect.TypeOf(wanted).Elem()).Interface().(client.Object)
	_, uncached := o.(*unstructured.Unstructured)
	if uncached {
		o.GetObjectKind().SetGroupVersionKind(wanted.GetObjectKind().GroupVersionKind())
	}
	err := s.Client.Get(ctx, client.ObjectKeyFromObject(wanted), o)
	if err == nil {
		return o, true, s.ours(o, wanted)
	}
	if !apierrors.IsNotFound(err) || uncached && noSuchKind(err) {
		return nil, false, fmt.Errorf("get %s: %w", describe(wanted), err)
	}
	if uncached {
		return nil, false, nil
	}
	// The cache holds labelled objects only: others may still exist.
	if err := s.Live.Get(ctx, client.ObjectKeyFromObject(wanted), o); err != nil {
		return nil, false, client.IgnoreNotFound(fmt.Errorf("get %s: %w", describe(wanted), err))
	}
	return o, true, s.ours(o, wanted)
}

// labelled reports whether an object has the labels of the broker's objects.
func (s *scope) labelled(o client.Object) bool {
	return o.GetLabels()[resource.LabelManagedBy] == resource.ManagedBy && o.GetLabels()[resource.LabelInstance] == s.broker.Name
}

func (s *scope) ours(o, wanted client.Object) error {
	owner := metav1.GetControllerOf(o)
	if owner == nil && s.labelled(o) || owner != nil && owner.Kind == "MessageBroker" && owner.Name == s.broker.Name {
		return nil
	}
	return &refusal{condition.NameTaken, fmt.Sprintf("%s exists and does not belong to this broker: delete it, or choose another name for the broker", describe(wanted))}
}

// declaration returns only the fields that the operator declares.
func declaration(o client.Object) (*unstructured.Unstructured, error) {
	m, err := resource.Declared(o)
	if err != nil {
		return nil, err
	}
	u := &unstructured.Unstructured{Object: m}
	text, err := json.Marshal(m)
	if err != nil {
		return nil, err
	}
	sum := sha256.Sum256(text)
	u.SetAnnotations(labels.Merge(u.GetAnnotations(), labels.Set{annotationApplied: hex.EncodeToString(sum[:8])}))
	return u, nil
}

// holds reports whether the observed object has all declared fields, and was applied with this declaration.
func holds(observed client.Object, u *unstructured.Unstructured) bool {
	m, err := runtime.DefaultUnstructuredConverter.ToUnstructured(observed)
	if err != nil {
		return false
	}
	declared := u.DeepCopy().Object
	delete(declared, "apiVersion") // typed objects of a cache have none
	delete(declared, "kind")
	return resource.Covers(m, declared)
}

func describe(o client.Object) string {
	return fmt.Sprintf("%s %s/%s", o.GetObjectKind().GroupVersionKind().Kind, o.GetNamespace(), o.GetName())
}
