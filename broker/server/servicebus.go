package server

import (
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"net/netip"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/reimport"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/sas"
	"github.com/turnstone-mq/turnstone/broker/internal/compat/servicebus/atom"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/listener"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/namespace"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// serviceBusAPI returns the handler of the administration API on sb listeners.
func (s *Server) serviceBusAPI() http.Handler {
	return atom.New(atom.Options{Hub: s.hub, Logger: s.logger, Audit: s.audit.Load(), Origin: listener.Credentials, Requests: &s.serviceBusRequests})
}

// maxEmulatorConfig bounds the emulator's Config.json.
const maxEmulatorConfig = 16 << 20

// loadEmulatorConfig brings the entities in the emulator's Config.json into force.
func (p *provisioner) loadEmulatorConfig(ctx context.Context) error {
	s, settings := p.server, p.server.options.Config.ServiceBus
	name := settings.EmulatorConfig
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
	entities, err := atom.ParseConfig(name, text, s.logger)
	if err != nil {
		return named(err)
	}
	return p.importWhenAvailable(ctx, func() error {
		host, err := s.hub.VirtualHost(settings.DefaultVirtualHost())
		if err != nil {
			return named(fmt.Errorf("%s is for serviceBus.virtualHost: %w", name, err))
		}
		return named(p.importEntities(ctx, entities, namespace.Own(s.hub, host, s.actor(viaConfiguration).Topology(host.Name(), 0))))
	})
}

// importEntities applies the entities that have changed in the emulator's file.
func (p *provisioner) importEntities(ctx context.Context, entities *atom.Config, ns namespace.Namespace) error {
	keyOf := func(path string) object.Key {
		return object.Key{VirtualHost: p.server.options.Config.ServiceBus.DefaultVirtualHost(), Name: path}
	}
	texts, err := entities.Texts()
	if err != nil {
		return err
	}
	entries := make(map[object.Key]reimport.Entry)
	for path, text := range texts {
		entries[keyOf(path)] = reimport.Entry{Settings: text}
	}
	record, err := p.beginImport(ctx, "emulator", entries, func() bool { return false }) // the file has no logins that could return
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

// listenServiceBus opens the sb and sbs listeners. They serve when all ports are known, since a generated certificate names them.
func (s *Server) listenServiceBus(ctx context.Context) error {
	s.hub.SharedAccess().SetAudit(s.audit.Load())
	all, err := s.bindAll(ctx, config.IsServiceBus)
	if err != nil || len(all.names) == 0 {
		return err
	}
	certificates, generated, err := s.serviceBusCertificates(all.addresses)
	if err == nil && s.options.Config.Dialect == config.DialectServiceBus {
		err = s.tellClients(connectionString(all.names, all.addresses), generated)
	}
	if err != nil {
		return all.abandon(err)
	}
	s.warnOfEmulatorKey()
	o := listener.ServiceBus{Certificates: certificates, Problems: s.problems, API: s.serviceBusAPI()}
	for i, l := range all.sockets {
		s.onStop(s.sockets.ServeServiceBus(ctx, all.names[i], l, o))
	}
	return nil
}

// serviceBusCertificates returns the certificates of the sb listeners, nil for none, and the file of a generated certificate.
func (s *Server) serviceBusCertificates(addresses []netip.AddrPort) (_ *listener.Certificates, generated string, err error) {
	c := s.options.Config
	switch {
	case s.hasCertificateFor(config.ServiceBusScheme):
		return s.sockets.Certificates, "", nil
	case c.Dialect != config.DialectServiceBus:
		return nil, "", nil
	}
	dir, err := filepath.Abs(c.DataDir)
	if err == nil {
		err = ensureSelfSigned(dir, addresses)
	}
	if err != nil {
		return nil, "", fmt.Errorf("generate a certificate for the sb listeners: %w", err)
	}
	generated = filepath.Join(dir, selfSignedFile)
	certificates, err := s.sockets.Certificates.Showing(generated, filepath.Join(dir, selfSignedKeyFile))
	return certificates, generated, err
}

// tellClients prints the variables with which clients connect, and writes them into the data directory.
func (s *Server) tellClients(connection, certificate string) error {
	var lines strings.Builder
	set := func(name, value string) { lines.WriteString(shellAssignment(name, value)) }
	if s.hub.Configuration().EmulatorKey() != config.EmulatorKeyNever {
		set("SERVICEBUS_CONNECTION_STRING", connection)
	}
	if certificate != "" {
		set("SERVICEBUS_CA_FILE", certificate)
	}
	if err := writeFile(s.options.Config.DataDir, clientEnvFile, []byte(lines.String()), publicFile); err != nil {
		s.logger.Warn("cannot write "+clientEnvFile, "error", err) // a broker on a full disk has to start
	}
	if s.options.PrintTo == nil {
		return nil
	}
	_, err := io.WriteString(s.options.PrintTo, lines.String())
	return err
}

// shellAssignment returns a line of client.env.
func shellAssignment(name, value string) string {
	return name + "='" + strings.ReplaceAll(value, "'", `'\''`) + "'\n"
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
		return object.ConnectionString(net.JoinHostPort(hostOf(addresses[0]), portOf(addresses[0])), auth.EmulatorKeyName, sas.EmulatorKey, false)
	}
	return object.ConnectionString(endpointOf(plain), auth.EmulatorKeyName, sas.EmulatorKey, true)
}

// endpointOf returns the host and port by which a client on this machine reaches one of some listeners. It leaves the default port out.
func endpointOf(addresses []netip.AddrPort) string {
	a := addresses[max(0, slices.IndexFunc(addresses, func(a netip.AddrPort) bool { return portOf(a) == config.ServiceBusPort }))]
	return strings.TrimSuffix(net.JoinHostPort(hostOf(a), portOf(a)), ":"+config.ServiceBusPort)
}

func hostOf(a netip.AddrPort) string {
	host := a.Addr().Unmap().String()
	if a.Addr().Unmap().IsUnspecified() || host == "127.0.0.1" || host == "::1" {
		return "localhost"
	}
	return host
}

func portOf(a netip.AddrPort) string { return strconv.Itoa(int(a.Port())) }

func (s *Server) warnOfEmulatorKey() {
	if c := s.hub.Configuration(); c.EmulatorKey() == config.EmulatorKeyAlways {
		s.logger.Warn("the emulator's well-known key is accepted from every address: whoever reaches an sb listener can read, write and delete everything in the virtual host",
			"vhost", c.ServiceBus.DefaultVirtualHost())
	}
}
