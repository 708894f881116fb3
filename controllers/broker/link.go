package broker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"k8s.io/apimachinery/pkg/types"
	"k8s.io/client-go/util/workqueue"
	"sigs.k8s.io/controller-runtime/pkg/log"
	"sigs.k8s.io/controller-runtime/pkg/reconcile"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/controllers/resource"
)

// requestQueue is the controller's queue of reconciles.
type requestQueue = workqueue.TypedRateLimitingInterface[reconcile.Request]

// LinksChanged requests a reconcile of a broker whose links have changed, after more changes had time to gather. It does not block.
// Without it, the NetworkPolicy follows the links within healthyEvery.
func (r *Reconciler) LinksChanged(broker types.NamespacedName) {
	if q := r.queue.Load(); q != nil {
		(*q).AddAfter(reconcile.Request{NamespacedName: broker}, retryAfter)
	}
}

// links reports and releases the links that a restore has paused, and keeps the NetworkPolicy for the other links that the broker has,
// whoever made them. The policy is an object of its own, so that it stays as it is while the broker does not answer.
func links(ctx context.Context, s *scope) (wait, error) {
	b := s.Defaults.Fill(s.broker)
	hasPolicy := !disabled(b.Spec.NetworkPolicy)
	var urls resource.LinkURLs
	if s.admin != nil {
		var err error
		if urls, err = s.followLinks(ctx); err != nil {
			log.FromContext(ctx).Error(err, "cannot read the broker's links, retrying")
			s.again(degradedEvery)
			return wait{}, nil
		}
	} else if hasPolicy {
		return wait{}, nil
	}
	policy := resource.LinksPolicy(b, s.config.Links.AllowedNetworks, urls)
	if !hasPolicy || len(policy.Spec.Egress) == 0 {
		return wait{}, s.close(ctx, policy)
	}
	return wait{}, s.apply(ctx, policy)
}

// followLinks handles the held links and rules, records the brokers that the others name, and returns their URLs.
func (s *scope) followLinks(ctx context.Context) (resource.LinkURLs, error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	all, err := s.listLinks(ctx)
	if err != nil {
		return resource.LinkURLs{}, err
	}
	isRunning := func(o object.Object) bool { return !isHeld(o) }
	held := slices.DeleteFunc(slices.Clone(all), isRunning)
	released, err := s.releaseLinks(ctx, held)
	if err != nil {
		return resource.LinkURLs{}, err
	}
	linked := map[linkedBroker]bool{}
	urls, err := s.linkURLs(ctx, append(slices.DeleteFunc(all, isHeld), released...), linked)
	if err != nil {
		return urls, err
	}
	return urls, s.recordLinked(ctx, linked)
}

// listLinks returns all links and rules.
func (s *scope) listLinks(ctx context.Context) (all []object.Object, _ error) {
	for _, kind := range []object.Kind{object.KindLink, object.KindRule} {
		list, err := s.admin.Objects(ctx, "", kind)
		if err != nil {
			return nil, fmt.Errorf("list the objects of kind %s: %w", kind, err)
		}
		all = append(all, list.Objects...)
	}
	return all, nil
}

// linkURLs returns the URLs of links and rules, and adds to a set the brokers that Link objects of tenants may name.
func (s *scope) linkURLs(ctx context.Context, all []object.Object, linked map[linkedBroker]bool) (urls resource.LinkURLs, err error) {
	type declaredURLs struct {
		ref  string
		urls []string
	}
	byUser, declared := make(map[string][]string), make(map[string][]declaredURLs)
	for _, o := range all {
		var link object.LinkSpec
		var rule object.RuleSpec
		// Unlike Decode, this takes the further fields of a newer broker, and those of the other kind.
		if err := errors.Join(json.Unmarshal(o.Spec, &link), json.Unmarshal(o.Spec, &rule)); err != nil {
			return urls, fmt.Errorf("read %s: %w", o.Key, err)
		}
		own := slices.Concat(link.Source.URLs, link.Target.URLs)
		if o.Owner != "" && len(own) > 0 {
			declared[link.User] = append(declared[link.User], declaredURLs{o.Ref, own})
		}
		for _, a := range rule.AllActions() {
			if a.Webhook != nil {
				own = append(own, a.Webhook.URL)
			}
		}
		if len(own) > 0 {
			byUser[link.User] = append(byUser[link.User], own...)
		}
	}
	administrators, err := s.administratorsAmong(ctx, slices.Collect(maps.Keys(byUser)))
	for user, own := range byUser {
		if slices.Contains(administrators, user) {
			urls.Administrators = append(urls.Administrators, own...)
			continue
		}
		urls.Tenants = append(urls.Tenants, own...)
		for _, link := range declared[user] {
			namespace, _, isOfObject := strings.Cut(link.ref, "/")
			for _, service := range resource.ServicesIn(s.broker, link.urls) {
				if isOfObject {
					linked[linkedBroker{service, namespace}] = true
				}
			}
		}
	}
	return urls, err
}

// administratorsAmong returns names of administrators, which include all that are among some users.
func (s *scope) administratorsAmong(ctx context.Context, users []string) (names []string, _ error) {
	if len(users) == 0 {
		return nil, nil
	}
	buckets := make(map[int]bool)
	for _, user := range users {
		buckets[object.Key{Kind: object.KindUser, Name: user}.Bucket()] = true
	}
	list, err := s.admin.ObjectsIn(ctx, "", object.KindUser, slices.Sorted(maps.Keys(buckets)))
	if err != nil {
		return nil, fmt.Errorf("list the users of links: %w", err)
	}
	for _, o := range list.Objects {
		var user object.UserSpec
		if json.Unmarshal(o.Spec, &user) == nil && slices.Contains(user.Tags, "administrator") {
			names = append(names, o.Name)
		}
	}
	return names, nil
}
