package topology

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strconv"
	"sync"
	"time"

	apierrors "k8s.io/apimachinery/pkg/api/errors"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer"
	"k8s.io/apimachinery/pkg/watch"
	"k8s.io/client-go/rest"
	"k8s.io/client-go/util/workqueue"
	ctrl "sigs.k8s.io/controller-runtime"
	"sigs.k8s.io/controller-runtime/pkg/client"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/undecodable"
)

// feed reads the objects of all kinds from the API server into the index. It is a source of the controller, in place
// of the manager's cache: that keeps every object as Go structures, which is four times as much, and hands out a
// copy of each. It lists by pages, one kind after the other, so that not all objects are in memory at once.
type feed struct {
	api        client.WithWatch
	lists      rest.Interface
	index      *index
	namespaces []string // "" is all
	synced     chan struct{}
}

// listing returns a client for lists of the operator's kinds, which returns the API server's responses unparsed.
func listing(m ctrl.Manager) (rest.Interface, error) {
	c := rest.CopyConfig(m.GetConfig())
	c.APIPath, c.GroupVersion, c.NegotiatedSerializer = "/apis", &v1.GroupVersion, serializer.NewCodecFactory(m.GetScheme()).WithoutConversion()
	c.AcceptContentTypes, c.ContentType = runtime.ContentTypeJSON, runtime.ContentTypeJSON
	lists, err := rest.RESTClientForConfigAndClient(c, m.GetHTTPClient())
	if err != nil {
		return nil, fmt.Errorf("client of lists: %w", err)
	}
	return lists, nil
}

// pageSize is how many objects are listed in a call.
const pageSize = 250

const (
	// retryAfter is the time before a failed list or watch is tried again.
	retryAfter = time.Second
	// unknownKindInterval is how often a kind is listed again that the API server does not know.
	unknownKindInterval = 10 * time.Second
)

// Start implements source.Source. The goroutines end with ctx.
func (f *feed) Start(ctx context.Context, q workqueue.TypedRateLimitingInterface[reconcile.Request]) error {
	f.index.wakes(q)
	go f.run(ctx) // ends with ctx
	return nil
}

// WaitForSync implements source.SyncingSource: it returns when every object was listed once.
func (f *feed) WaitForSync(ctx context.Context) error {
	select {
	case <-f.synced:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("list topology objects: %w", ctx.Err())
	}
}

func (f *feed) run(ctx context.Context) {
	var following sync.WaitGroup
	for k := range kinds { // a Permission names a User, which is known then
		for _, n := range f.namespaces {
			o := &reflector{feed: f, kind: k, namespace: n}
			if !o.listed(ctx) {
				return
			}
			following.Go(func() { o.follow(ctx) }) // ends with ctx
		}
	}
	close(f.synced)
	following.Wait()
}

// reflector lists and watches one kind in one namespace.
type reflector struct {
	*feed
	kind      int
	namespace string

	version string // where the watch continues; empty while the API server does not know the kind
	epoch   uint8  // counts lists
}

// listed lists until that succeeds; it returns false if ctx ended first. An unknown kind has no objects: tools that
// upgrade the operator may leave the CustomResourceDefinitions of the previous version, and all other kinds work then.
func (o *reflector) listed(ctx context.Context) bool {
	for {
		err := o.list(ctx)
		o.index.setUnknown(o.kind, err != nil)
		if apierrors.IsNotFound(err) {
			log.FromContext(ctx).Error(err, "the API server does not know this kind: apply the CustomResourceDefinitions of this version of the operator", "kind", kinds[o.kind].name)
			o.version = ""
			return true
		}
		if err == nil {
			return true
		}
		if !o.pause(ctx, err) {
			return false
		}
	}
}

func (o *reflector) pause(ctx context.Context, err error) bool {
	if ctx.Err() == nil {
		log.FromContext(ctx).Error(err, "cannot watch objects, retrying", "kind", kinds[o.kind].name, "namespace", o.namespace)
	}
	select {
	case <-ctx.Done():
		return false
	case <-time.After(retryAfter):
		return true
	}
}

// list reads all objects, and removes those that no longer exist. While one page is added, the API server makes the next one.
func (o *reflector) list(ctx context.Context) error {
	o.epoch++
	ctx, cancel := context.WithCancel(ctx)
	pages := make(chan *page, 1)
	read := make(chan error, 1)
	go func() { // ends after the last page, or with ctx
		defer close(pages)
		read <- o.read(ctx, pages)
	}()
	err := o.take(pages)
	cancel()
	for range pages { //nolint:revive // until the goroutine has ended
	}
	if err == nil {
		err = <-read
	}
	if err != nil {
		return fmt.Errorf("list %s objects: %w", kinds[o.kind].name, err)
	}
	o.index.sweep(o.kind, o.namespace, o.epoch)
	return nil
}

// read sends pages, one after the other.
func (o *reflector) read(ctx context.Context, pages chan<- *page) error {
	next := ""
	for {
		p, err := o.page(ctx, next)
		if err != nil {
			return err
		}
		select {
		case pages <- p:
		case <-ctx.Done():
			return ctx.Err()
		}
		if next = p.Metadata.Continue; next == "" {
			o.version = p.Metadata.ResourceVersion
			return nil
		}
	}
}

// page requests one page.
func (o *reflector) page(ctx context.Context, next string) (*page, error) {
	k := &kinds[o.kind]
	body, err := o.lists.Get().NamespaceIfScoped(o.namespace, o.namespace != "").Resource(k.plural).
		Param("limit", strconv.Itoa(pageSize)).Param("continue", next).SetHeader(undecodable.Unguarded, "true").Stream(ctx)
	if err != nil {
		return nil, err
	}
	defer body.Close()
	text, err := io.ReadAll(body)
	if err != nil {
		return nil, err
	}
	return newPage(text)
}

// take adds the objects of pages to the index.
func (o *reflector) take(pages <-chan *page) error {
	k := &kinds[o.kind]
	for p := range pages {
		for _, item := range p.Items {
			item = withoutManagedFields(item)
			t, err := k.decode(item)
			if err != nil {
				t, err = k.decode(undecodable.Salvage(item))
			}
			if err != nil {
				return err
			}
			if err := o.index.put(o.kind, t, o.epoch); err != nil {
				return err
			}
		}
	}
	return nil
}

func (k *kind) decode(text []byte) (v1.Topology, error) {
	o := k.sample.DeepCopyObject().(v1.Topology)
	return o, json.Unmarshal(text, o)
}

// follow watches from the version of the list, and lists again when the API server no longer has that version.
func (o *reflector) follow(ctx context.Context) {
	for ctx.Err() == nil {
		if o.version == "" {
			select {
			case <-ctx.Done():
			case <-time.After(unknownKindInterval):
				o.listed(ctx)
			}
			continue
		}
		err := o.watch(ctx)
		switch {
		case err == nil: // watches end after some time
		case apierrors.IsResourceExpired(err), apierrors.IsGone(err), apierrors.IsNotFound(err):
			if !o.listed(ctx) {
				return
			}
		default:
			if !o.pause(ctx, err) {
				return
			}
		}
	}
}

func (o *reflector) watch(ctx context.Context) error {
	k := &kinds[o.kind]
	lasting := int64(300 + o.kind*17) // seconds; different for each kind, so that watches do not end together
	w, err := o.api.Watch(ctx, k.list, &client.ListOptions{Namespace: o.namespace, Raw: &metav1.ListOptions{
		ResourceVersion: o.version, AllowWatchBookmarks: true, TimeoutSeconds: &lasting,
	}})
	if err != nil {
		return fmt.Errorf("watch %s objects: %w", k.name, err)
	}
	defer w.Stop()
	for e := range w.ResultChan() {
		if err := o.see(e); err != nil {
			return err
		}
	}
	return nil
}

func (o *reflector) see(e watch.Event) error {
	if e.Type == watch.Error {
		return apierrors.FromObject(e.Object)
	}
	t, ok := e.Object.(v1.Topology)
	if !ok {
		return fmt.Errorf("watch %s objects: got a %T", kinds[o.kind].name, e.Object)
	}
	o.version = t.GetResourceVersion()
	switch e.Type {
	case watch.Added, watch.Modified:
		return o.index.put(o.kind, t, o.epoch)
	case watch.Deleted:
		o.index.drop(o.kind, t.GetNamespace(), t.GetName())
	}
	return nil
}
