package topology

import (
	"fmt"
	"time"

	v1 "github.com/turnstone-mq/turnstone/api/v1"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func ban(o v1.Topology, _ *scope) (object.Object, error) {
	s := o.(*v1.Ban).Spec
	spec := object.BanSpec{BanTarget: object.BanTarget(s.Target), Reason: s.Reason}
	if s.Expires != nil {
		spec.Expires = s.Expires.UTC()
	}
	if spec.Network != "" {
		network, err := object.ParseNetwork(spec.Network)
		if err != nil {
			return object.Object{}, fmt.Errorf("target.network: %w", err)
		}
		spec.Network = network.String()
	}
	return object.New(object.KindBan, "", spec.Name(), spec)
}

// HasExpired reports whether an object is a Ban that has ended. It wants no resource then.
func HasExpired(o v1.Topology) bool {
	b, ok := o.(*v1.Ban)
	return ok && b.Spec.Expires != nil && !time.Now().Before(b.Spec.Expires.Time)
}

// mayShortenBan reports whether an entry may replace a longer ban: its own, or one that it is to adopt.
func (e *entry) mayShortenBan() bool {
	return e.kind.name == object.KindBan && (e.object.Common().Applied != nil && !e.mayHaveMoved() || e.object.Managed().Adopt)
}

// mayHaveMoved reports whether an edit may have given a Ban another target, to whose ban it has no claim.
func (e *entry) mayHaveMoved() bool {
	applied := e.object.Common().Applied
	return e.kind.name == object.KindBan && !e.isHad && (applied == nil || applied.Generation != e.object.GetGeneration())
}
