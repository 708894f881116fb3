package operator_test

import (
	"context"
	"errors"
	"fmt"
	"reflect"
	"sync"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/client/interceptor"

	"github.com/turnstone-mq/turnstone/internal/testkit/apicalls"
)

type runtimeObject = runtime.Object

// staleCache returns a client that reads one object in the given version, as a cache does until it has seen a write.
func staleCache(stale client.Object) client.WithWatch {
	return interceptor.NewClient(api, interceptor.Funcs{
		Get: func(ctx context.Context, c client.WithWatch, key client.ObjectKey, o client.Object, opts ...client.GetOption) error {
			if key != client.ObjectKeyFromObject(stale) || reflect.TypeOf(o) != reflect.TypeOf(stale) {
				return c.Get(ctx, key, o, opts...)
			}
			reflect.ValueOf(o).Elem().Set(reflect.ValueOf(stale.DeepCopyObject()).Elem())
			return nil
		},
	})
}

// errInjected is the error of a call that the test fails.
var errInjected = errors.New("injected error")

// counter counts the calls of a client and makes the one of number failAt, counted from 1, fail.
type counter struct {
	failAt int
	failed string // which call that was

	mu     sync.Mutex
	all    int
	writes []string
}

func (c *counter) reset() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.writes = nil
}

// calls are the writes since the last reset.
func (c *counter) calls() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return append([]string(nil), c.writes...)
}

func (c *counter) see(verb string, o any) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.all++
	call := fmt.Sprintf("%s %T", verb, o)
	switch o := o.(type) {
	case *unstructured.Unstructured:
		call = fmt.Sprintf("%s %s %s", verb, o.GetKind(), o.GetName())
	case client.Object:
		call += " " + o.GetName()
	case interface{ GetKind() *string }:
		call += " " + *o.GetKind()
	}
	if apicalls.IsWrite(verb) {
		c.writes = append(c.writes, call)
	}
	if c.all == c.failAt {
		c.failed = call
		return errInjected
	}
	return nil
}

// client is one whose calls are counted.
func (c *counter) client(to client.WithWatch) client.WithWatch {
	return apicalls.Before(to, c.see)
}
