package broker

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"k8s.io/apimachinery/pkg/api/meta"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"sigs.k8s.io/controller-runtime/pkg/client"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/controllers/condition"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// way is a route from outside to a listener.
type way struct {
	route    *unstructured.Unstructured
	gateways []v1.GatewayReference // those that must accept it; none for an Ingress
	instead  string                // the field to use in clusters without the kind
}

// routes applies the routes from outside to listeners. If the cluster has no Gateway API, or refuses an Ingress, the
// other steps continue.
func routes(ctx context.Context, s *scope) (wait, error) {
	wanted, err := s.ways()
	if err != nil {
		return wait{}, err
	}
	if err := s.dropRoutes(ctx, wanted); err != nil {
		return wait{}, err
	}
	if len(wanted) == 0 {
		s.clear(condition.RouteReady)
		return wait{}, nil
	}
	for _, w := range wanted {
		if err := s.apply(ctx, w.route); err != nil {
			no := s.kindMissing(ctx, err, condition.GatewayMissing, "install the Gateway API, or use "+w.instead)
			s.noteTrouble(condition.RouteReady, no)
			s.hold(no)
			return wait{}, ctx.Err()
		}
	}
	for _, w := range wanted {
		if len(w.gateways) == 0 {
			continue
		}
		route, _, err := s.observe(ctx, resource.Foreign(s.broker, w.route.GroupVersionKind(), w.route.GetName()))
		if err != nil {
			return wait{}, err
		}
		if why := refusedBy(route, w.route.GetKind(), w.gateways, s.broker.Namespace); why != "" {
			s.note(condition.RouteReady, metav1.ConditionFalse, condition.NotAccepted, why)
			s.again(pollInterval) // there is no event for it
			return wait{}, nil
		}
	}
	s.noteRouted()
	return wait{}, nil
}

// noteRouted sets the condition for routes that exist. The operator does not know the pods of the Ingress controller,
// so it detects only a NetworkPolicy that lists no peers of the admin port at all.
func (s *scope) noteRouted() {
	switch m := s.broker.Spec.Management; {
	case m == nil || m.Ingress == nil:
		s.note(condition.RouteReady, metav1.ConditionTrue, condition.Routed, "the routes exist")
	case s.adminClosed:
		s.note(condition.RouteReady, metav1.ConditionFalse, condition.NotAdmitted,
			"the NetworkPolicy does not admit the controller of spec.management.ingress to the admin port: list it in spec.networkPolicy.adminFrom")
	default:
		s.note(condition.RouteReady, metav1.ConditionTrue, condition.Routed,
			"the routes exist; if the web page does not answer, check that spec.networkPolicy.adminFrom includes the Ingress controller")
	}
}

// ways returns the routes that the spec asks for.
func (s *scope) ways() (out []way, err error) {
	if w := s.broker.Spec.WebSocket; w != nil {
		if w.Ingress != nil {
			u, err := declaration(resource.Ingress(s.broker, *w.Ingress))
			if err != nil {
				return nil, err
			}
			out = append(out, way{route: u})
		}
		if w.Gateway != nil {
			out = append(out, way{resource.HTTPRoute(s.broker, *w.Gateway), w.Gateway.ParentRefs, "spec.webSocket.ingress"})
		}
	}
	if m := s.broker.Spec.Management; m != nil && m.Ingress != nil {
		u, err := declaration(resource.ManagementIngress(s.broker, *m.Ingress))
		if err != nil {
			return nil, err
		}
		out = append(out, way{route: u})
	}
	for _, r := range s.broker.Spec.Routes {
		out = append(out, way{resource.ListenerRoute(s.broker, r, s.offered(resource.ListenerRouteKind(r))), r.ParentRefs, "spec.service"})
	}
	return out, nil
}

// offered returns a kind in the version that the cluster prefers: TCPRoute and TLSRoute were v1alpha2 for long.
func (s *scope) offered(kind schema.GroupVersionKind) schema.GroupVersionKind {
	if m, err := s.Client.RESTMapper().RESTMapping(kind.GroupKind()); err == nil {
		return m.GroupVersionKind
	}
	return kind
}

// refusedBy returns which Gateway has not accepted a route, and why; it is empty when all have.
func refusedBy(route client.Object, kind string, gateways []v1.GatewayReference, namespace string) string {
	u, ok := route.(*unstructured.Unstructured)
	if !ok {
		return fmt.Sprintf("the %s was just created", kind)
	}
	var status struct {
		Parents []struct {
			ParentRef  v1.GatewayReference `json:"parentRef"`
			Conditions []metav1.Condition  `json:"conditions"`
		} `json:"parents"`
	}
	raw, _, _ := unstructured.NestedMap(u.Object, "status")
	if err := runtime.DefaultUnstructuredConverter.FromUnstructured(raw, &status); err != nil {
		return fmt.Sprintf("the status of the %s cannot be read: %v", kind, err)
	}
	for _, wanted := range gateways {
		answered := false
		for _, p := range status.Parents {
			if p.ParentRef.Name != wanted.Name || cmp.Or(p.ParentRef.Namespace, namespace) != cmp.Or(wanted.Namespace, namespace) || p.ParentRef.SectionName != wanted.SectionName {
				continue
			}
			present := slices.DeleteFunc(p.Conditions, func(c metav1.Condition) bool { // others concern an earlier spec of the route
				return c.ObservedGeneration != 0 && c.ObservedGeneration < u.GetGeneration()
			})
			for _, asked := range []string{"Accepted", "ResolvedRefs"} {
				if c := meta.FindStatusCondition(present, asked); c != nil && c.Status != metav1.ConditionTrue {
					return fmt.Sprintf("Gateway %q does not take the %s: %s: %s", wanted.Name, kind, c.Reason, trimmed(c.Message))
				}
			}
			answered = answered || meta.IsStatusConditionTrue(present, "Accepted")
		}
		if !answered {
			return fmt.Sprintf("Gateway %q has not accepted the %s yet: does it exist, and does its controller run?", wanted.Name, kind)
		}
	}
	return ""
}

// dropRoutes deletes the routes of an earlier spec.
func (s *scope) dropRoutes(ctx context.Context, wanted []way) error {
	if !s.noteIsOld(condition.RouteReady) {
		return nil
	}
	possible := []*unstructured.Unstructured{
		resource.Foreign(s.broker, resource.IngressKind, resource.RouteName(s.broker.Name)),
		resource.Foreign(s.broker, resource.IngressKind, resource.ManagementName(s.broker.Name)),
		resource.Foreign(s.broker, resource.HTTPRouteKind, resource.RouteName(s.broker.Name)),
	}
	for _, kind := range []schema.GroupVersionKind{s.offered(resource.TCPRouteKind), s.offered(resource.TLSRouteKind)} {
		for _, listener := range resource.RoutableListeners() {
			possible = append(possible, resource.Foreign(s.broker, kind, resource.ListenerRouteName(s.broker.Name, listener)))
		}
	}
	for _, u := range possible {
		if slices.ContainsFunc(wanted, func(w way) bool { return w.route.GetKind() == u.GetKind() && w.route.GetName() == u.GetName() }) {
			continue
		}
		if err := s.remove(ctx, u); err != nil {
			return err
		}
	}
	return nil
}
