package mosquitto

import (
	"context"
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/broker/internal/compat"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/mosquitto/dynsec"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
)

// Vendor is the row of Mosquitto in the server's table.
var Vendor = compat.Vendor{Import: loadDynamicSecurity, ExtendFrontEnds: serveDynamicSecurity}

// loadDynamicSecurity imports mqtt.dynamicSecurityFile, unless the broker has imported such a file before.
func loadDynamicSecurity(ctx context.Context, b *compat.Broker) error {
	name := b.Config.MQTT.DynamicSecurityFile
	if name == "" || dynsec.HasImported(b.Hub) {
		return nil
	}
	objects, err := dynsec.ReadFile(name)
	if err != nil {
		return fmt.Errorf("mqtt.dynamicSecurityFile: %w", err)
	}
	return b.WhenAvailable(ctx, func() error {
		kept, err := dynsec.Import(ctx, b.Hub, b.Actor, objects)
		if err != nil {
			return fmt.Errorf("mqtt.dynamicSecurityFile: %s: %w", name, err)
		}
		for _, user := range kept {
			b.Logger.Warn("client was not imported: a user of its name exists", "file", name, "user", user)
		}
		b.Logger.Info("dynamic security was imported, and will not be imported again", "file", name)
		return nil
	})
}

func serveDynamicSecurity(b *compat.Broker, o *endpoint.Options) {
	security := dynsec.New(b.Hub, func(ctx context.Context, by audit.Actor, user, reason string) error {
		return b.Management.Cluster.Disconnect(ctx, by, user, reason)
	})
	o.OnSecurityRequest = security.Serve
	b.Metrics.Counter("turnstone_dynamic_security_commands_total", "Commands of dynamic security that clients have sent.", security.Commands.Load)
	b.Metrics.Counter("turnstone_dynamic_security_failures_total", "Commands of dynamic security that ended with an error.", security.Failures.Load)
}
