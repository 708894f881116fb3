package amqp091_test

import (
	"testing"

	"github.com/turnstone-mq/turnstone/broker/config"
)

// TestProduct: client libraries choose their behaviour by the product and its version.
func TestProduct(t *testing.T) {
	for _, tc := range []struct{ configured, product, version string }{
		{config.Default().AMQP.Product, "RabbitMQ", "3.13.7"},
		{"", "RabbitMQ", "3.13.7"},
		{config.ProductTurnstone, "Turnstone", "test"},
	} {
		c := defaults()
		c.AMQP.Product = tc.configured
		conn, _ := start(t, c).client()
		if p := conn.Properties; p["product"] != tc.product || p["version"] != tc.version || p["turnstone_version"] != "test" {
			t.Errorf("amqp.product %q: %v", tc.configured, p)
		}
	}
}
