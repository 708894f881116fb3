// Package apicalls lets the tests of controllers see and fail the calls that a client makes to the Kubernetes API.
package apicalls

import (
	"context"

	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"
)

// IsWrite reports whether the verb of a call changes an object.
func IsWrite(verb string) bool { return verb != "get" && verb != "list" }

// Before returns a client that calls see before each call, and fails the call if see returns an error. The verbs are get, list, create,
// update, patch, apply and delete, and "patch " with the name of a subresource.
func Before(to client.WithWatch, see func(verb string, o any) error) client.WithWatch {
	return interceptor.NewClient(to, interceptor.Funcs{
		Get: func(ctx context.Context, to client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			if err := see("get", o); err != nil {
				return err
			}
			return to.Get(ctx, key, o, opts...)
		},
		List: func(ctx context.Context, to client.WithWatch, l client.ObjectList, opts ...client.ListOption) error {
			if err := see("list", l); err != nil {
				return err
			}
			return to.List(ctx, l, opts...)
		},
		Create: func(ctx context.Context, to client.WithWatch, o client.Object, opts ...client.CreateOption) error {
			if err := see("create", o); err != nil {
				return err
			}
			return to.Create(ctx, o, opts...)
		},
		Update: func(ctx context.Context, to client.WithWatch, o client.Object, opts ...client.UpdateOption) error {
			if err := see("update", o); err != nil {
				return err
			}
			return to.Update(ctx, o, opts...)
		},
		Patch: func(ctx context.Context, to client.WithWatch, o client.Object, p client.Patch, opts ...client.PatchOption) error {
			if err := see("patch", o); err != nil {
				return err
			}
			return to.Patch(ctx, o, p, opts...)
		},
		Apply: func(ctx context.Context, to client.WithWatch, o runtime.ApplyConfiguration, opts ...client.ApplyOption) error {
			if err := see("apply", o); err != nil {
				return err
			}
			return to.Apply(ctx, o, opts...)
		},
		Delete: func(ctx context.Context, to client.WithWatch, o client.Object, opts ...client.DeleteOption) error {
			if err := see("delete", o); err != nil {
				return err
			}
			return to.Delete(ctx, o, opts...)
		},
		SubResourcePatch: func(ctx context.Context, to client.Client, sub string, o client.Object, p client.Patch, opts ...client.SubResourcePatchOption) error {
			if err := see("patch "+sub, o); err != nil {
				return err
			}
			return to.SubResource(sub).Patch(ctx, o, p, opts...)
		},
	})
}
