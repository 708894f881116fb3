package namespace

import (
	"maps"
	"testing"

	"github.com/turnstone-mq/turnstone/broker/object"
)

func TestDeclaredEntitiesHaveTheDefaultsOfCreatedOnes(t *testing.T) {
	for name, kind := range map[string]Kind{"orders": Queue, SubscriptionPath("orders", "audit"): Subscription} {
		defaults := Defaults()
		created, _ := defaults.encode(kind)
		maps.DeleteFunc(created, func(_ string, v any) bool { return v == nil })
		if declared := object.ServiceBusArguments(name); !maps.Equal(declared, created) {
			t.Errorf("%s: declared with %v, created with %v", name, declared, created)
		}
	}
}
