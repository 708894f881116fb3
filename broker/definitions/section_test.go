package definitions

import (
	"slices"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestEveryKindHasASection(t *testing.T) {
	ofRabbitMQ := []object.Kind{
		object.KindVirtualHost, object.KindUser, object.KindPermission, object.KindPolicy, object.KindOperatorPolicy, object.KindExchange,
		object.KindQueue, object.KindBinding, object.KindGlobalParameter,
	}
	for _, k := range object.AllKinds {
		hasRow := slices.ContainsFunc(ownSections, func(s ownSection) bool { return s.kind == k })
		if !hasRow && !k.IsPassing() && !slices.Contains(ofRabbitMQ, k) {
			t.Errorf("an export would lack the kind %s: give it a row in ownSections", k)
		}
	}
}
