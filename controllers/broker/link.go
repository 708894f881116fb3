package broker

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"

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

// linksPolicy keeps the NetworkPolicy for the links that the broker has, whoever made them. It is an object of its own, so that it stays
// as it is while the broker does not answer.
func linksPolicy(ctx context.Context, s *scope) (wait, error) {
	b := s.Defaults.Fill(s.broker)
	var urls []string
	if !disabled(b.Spec.NetworkPolicy) {
		if s.admin == nil {
			return wait{}, nil
		}
		var err error
		if urls, err = s.linkURLs(ctx); err != nil {
			log.FromContext(ctx).Error(err, "cannot update the NetworkPolicy of links, retrying")
			s.again(degradedEvery)
			return wait{}, nil
		}
	}
	policy := resource.LinksPolicy(b, s.config.Links.AllowedNetworks, urls)
	if len(policy.Spec.Egress) == 0 {
		return wait{}, s.close(ctx, policy)
	}
	return wait{}, s.apply(ctx, policy)
}

// linkURLs returns the URLs of all links and rules. Older brokers do not know the kinds, and have none.
func (s *scope) linkURLs(ctx context.Context) (urls []string, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTimeout)
	defer cancel()
	for _, kind := range []object.Kind{object.KindLink, object.KindRule} {
		list, err := s.admin.Objects(ctx, "", kind)
		if hasStatus(err, http.StatusBadRequest) || hasStatus(err, http.StatusNotFound) {
			continue
		} else if err != nil {
			return nil, fmt.Errorf("list the objects of kind %s: %w", kind, err)
		}
		for _, o := range list.Objects {
			var link object.LinkSpec
			var rule object.RuleSpec
			// Unlike Decode, this takes the further fields of a newer broker, and those of the other kind.
			if err := errors.Join(json.Unmarshal(o.Spec, &link), json.Unmarshal(o.Spec, &rule)); err != nil {
				return nil, fmt.Errorf("read %s: %w", o.Key, err)
			}
			urls = append(append(urls, link.Source.URLs...), link.Target.URLs...)
			for _, a := range rule.AllActions() {
				if a.Webhook != nil {
					urls = append(urls, a.Webhook.URL)
				}
			}
		}
	}
	return urls, nil
}
