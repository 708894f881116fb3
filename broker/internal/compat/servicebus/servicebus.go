// Package servicebus lets the broker stand in for Azure Service Bus and its emulator: it opens the sb listeners, and imports the
// emulator's file. Package atom has the administration API, and protocol/amqp10 the messages.
package servicebus

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"os"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/reimport"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/sas"
	"github.com/turnstone-mq/turnstone/broker/internal/compat"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/servicebus/atom"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/listener"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/namespace"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// Vendor is the row of Service Bus in the server's table.
var Vendor = compat.Vendor{
	Import: loadEmulatorConfig,
	Listen: listen,
	OnReconfigure: func(b *compat.Broker, keys []string) {
		if slices.Contains(keys, "serviceBus.emulatorKey") {
			warnOfEmulatorKey(b)
		}
	},
}

// maxEmulatorConfig bounds the emulator's Config.json.
const maxEmulatorConfig = 16 << 20

// loadEmulatorConfig brings the entities in the emulator's Config.json into force.
func loadEmulatorConfig(ctx context.Context, b *compat.Broker) error {
	name := b.Config.ServiceBus.EmulatorConfig
	if name == "" {
		return nil
	}
	named := func(err error) error {
		if err != nil {
			err = fmt.Errorf("serviceBus.emulatorConfig: %w", err)
		}
		return err
	}
	if info, err := os.Stat(name); err == nil && info.Size() > maxEmulatorConfig {
		return named(fmt.Errorf("%s is longer than %d bytes", name, maxEmulatorConfig))
	}
	text, err := os.ReadFile(name)
	if err != nil {
		return named(err)
	}
	entities, err := atom.ParseConfig(name, text, b.Logger)
	if err != nil {
		return named(err)
	}
	return b.WhenAvailable(ctx, func() error {
		host, err := b.Hub.VirtualHost(b.Config.ServiceBus.DefaultVirtualHost())
		if err != nil {
			return named(fmt.Errorf("%s is for serviceBus.virtualHost: %w", name, err))
		}
		return named(importEntities(ctx, b, entities, namespace.Own(b.Hub, host, b.Actor.Topology(host.Name(), 0))))
	})
}

// importEntities applies the entities that have changed in the emulator's file.
func importEntities(ctx context.Context, b *compat.Broker, entities *atom.Config, ns namespace.Namespace) error {
	keyOf := func(path string) object.Key { return object.Key{VirtualHost: ns.Host.Name(), Name: path} }
	texts, err := entities.Texts()
	if err != nil {
		return err
	}
	entries := make(map[object.Key]reimport.Entry)
	for path, text := range texts {
		entries[keyOf(path)] = reimport.Entry{Settings: text}
	}
	record, err := b.BeginImport(ctx, "emulator", entries, func() bool { return false }) // the file has no logins that could return
	if err != nil {
		return err
	}
	entities.Select(func(path string) bool { return record.Changed(keyOf(path)) })
	if err := entities.Apply(ctx, ns); err != nil {
		return err
	}
	for _, path := range entities.Unfinished() {
		record.Postpone(keyOf(path))
	}
	return record.Commit(ctx)
}

// listen opens the sb and sbs listeners. They serve when all ports are known, since a generated certificate names them.
func listen(ctx context.Context, b *compat.Broker) error {
	requests := new(atom.Requests)
	b.Metrics.Group(requests.Metrics())
	b.Hub.SharedAccess().SetAudit(b.Actor.Log)
	all, err := b.Bind(ctx, config.IsServiceBus)
	if err != nil || len(all.Names) == 0 {
		return err
	}
	o := listener.ServiceBus{
		Problems: b.Problems,
		API:      atom.New(atom.Options{Hub: b.Hub, Logger: b.Logger, Audit: b.Actor.Log, Origin: listener.Credentials, Requests: requests}),
	}
	if b.Config.HasCertificateFor(config.ServiceBusScheme) {
		o.Certificates = b.Sockets.Certificates
	}
	if b.Config.Dialect == config.DialectServiceBus {
		if err := standIn(b, all, &o); err != nil {
			return all.Abandon(err)
		}
	}
	warnOfEmulatorKey(b)
	for i, l := range all.Listeners {
		b.OnStop(b.Sockets.ServeServiceBus(ctx, all.Names[i], l, o))
	}
	return nil
}

// standIn gives the listeners a certificate unless they have one, and tells clients how to connect.
func standIn(b *compat.Broker, all compat.Sockets, o *listener.ServiceBus) (err error) {
	var lines, generated string
	if b.Hub.Configuration().EmulatorKey() != config.EmulatorKeyNever {
		lines = compat.Assignment("SERVICEBUS_CONNECTION_STRING", connectionString(all.Names, all.Addresses))
	}
	if o.Certificates == nil {
		if o.Certificates, generated, err = b.SelfSign(all.Addresses); err != nil {
			return fmt.Errorf("generate a certificate for the sb listeners: %w", err)
		}
		lines += compat.Assignment("SERVICEBUS_CA_FILE", generated)
	}
	return b.TellClients(lines, compat.PublicFile, lines)
}

// connectionString returns the emulator's connection string for one of some listeners. It prefers those that need no TLS.
func connectionString(names []string, addresses []netip.AddrPort) string {
	var plain []netip.AddrPort
	for i, name := range names {
		if strings.HasPrefix(name, config.ServiceBusScheme+"://") {
			plain = append(plain, addresses[i])
		}
	}
	if len(plain) == 0 {
		return object.ConnectionString(net.JoinHostPort(compat.HostOf(addresses[0]), compat.PortOf(addresses[0])), auth.EmulatorKeyName, sas.EmulatorKey, false)
	}
	return object.ConnectionString(endpointOf(plain), auth.EmulatorKeyName, sas.EmulatorKey, true)
}

// endpointOf returns the host and port by which a client on this machine reaches one of some listeners. It leaves the default port out.
func endpointOf(addresses []netip.AddrPort) string {
	a := addresses[max(0, slices.IndexFunc(addresses, func(a netip.AddrPort) bool { return compat.PortOf(a) == config.ServiceBusPort }))]
	return strings.TrimSuffix(net.JoinHostPort(compat.HostOf(a), compat.PortOf(a)), ":"+config.ServiceBusPort)
}

func warnOfEmulatorKey(b *compat.Broker) {
	if c := b.Hub.Configuration(); c.EmulatorKey() == config.EmulatorKeyAlways {
		b.Logger.Warn("the emulator's well-known key is accepted from every address: whoever reaches an sb listener can read, write and delete everything in the virtual host",
			"vhost", c.ServiceBus.DefaultVirtualHost())
	}
}
