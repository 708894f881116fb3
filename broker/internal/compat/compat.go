// Package compat is the contract between the server and the folders below it, which have the APIs and the files of other products.
// Each folder exports a Vendor, and package server has one table of those values. docs/development/add-dialect.md has the steps.
package compat

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"net"
	"net/netip"
	"strconv"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/httpapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/metrics"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/reimport"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/listener"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Vendor is what a broker needs to stand in for another product. Each field may be unset.
type Vendor struct {
	// Dialect is the value of config.Fleet.Dialect for which NewDialect makes the topics and the requests, as a deviceapi.Dialect.
	Dialect    string
	NewDialect func(*fleet.Service, config.Fleet) fleet.Dialect
	// BeginTrial creates the first credentials unless an earlier start has, and returns the variables of client.env. Hint is a command
	// that works with those variables. A dialect needs both.
	BeginTrial func(context.Context, *Trial) (_ []Variable, isFirst bool, err error)
	Hint       string
	// HostNames returns further names for the certificate of a trial.
	HostNames func(config.Fleet) []string
	// UsesOrdinaryListeners is set if the trial needs no iot or iots listener.
	UsesOrdinaryListeners bool

	// The server calls these in this order when it starts, whatever its dialect is.
	Import          func(context.Context, *Broker) error // brings the configured files into force
	ExtendFrontEnds func(*Broker, *endpoint.Options)
	ExtendAdmin     func(*Broker, *httpapi.Options)
	Listen          func(context.Context, *Broker) error

	// OnReconfigure is called with the keys of the configuration that have changed without a restart.
	OnReconfigure func(b *Broker, keys []string)
}

// A Broker is a running broker as its vendors see it.
type Broker struct {
	Config  config.Config // as of the start
	Version string
	Logger  *slog.Logger
	Hub     *hub.Hub
	Fleets  *fleet.Service
	Sockets *listener.Set
	Metrics *metrics.Registry
	Actor   audit.Actor // of the changes that come from the broker's flags and files
	PrintTo io.Writer   // gets the variables with which clients connect; nil for none

	// These are set before Vendor.ExtendAdmin, and so before clients can connect.
	Management  *management.Service
	QueueTotals func() hub.QueueTotals

	Node        func() client.Node
	Connections func() []endpoint.Inspectable
	Problems    func() []string // why the broker does not serve now
	Draining    func() bool

	// WhenAvailable runs an import: at once on a single node, and on one of several members when it can serve.
	WhenAvailable func(ctx context.Context, load func() error) error
	// BeginImport returns the record of a source. If there is none, wasImported tells whether an earlier version has imported the source.
	BeginImport func(ctx context.Context, source string, entries map[object.Key]reimport.Entry, wasImported func() bool) (*reimport.Record, error)
	// Bind opens the sockets of some entries of Config.Listeners, which are for TCP.
	Bind func(ctx context.Context, which func(entry string) bool) (Sockets, error)
	// SelfSign returns a generated certificate for some listeners, and its file.
	SelfSign func([]netip.AddrPort) (_ *listener.Certificates, file string, err error)
	// OnStop registers a function that the stop calls before those registered earlier.
	OnStop func(func() error)
	// WriteFile puts a file into a directory whole, or not at all.
	WriteFile func(dir, name string, content []byte, mode fs.FileMode) error
}

// Sockets are bound sockets that nothing serves yet, with their entries of config.Config.Listeners.
type Sockets struct {
	Names     []string
	Listeners []net.Listener
	Addresses []netip.AddrPort
}

// Abandon closes the sockets after an error, which it returns.
func (s Sockets) Abandon(err error) error {
	for _, l := range s.Listeners {
		err = errors.Join(err, l.Close())
	}
	return err
}

// With returns an operation of an API that loads what a request is about, and passes that to a function. C is the API's type of requests.
func With[C, T any](load func(C) (T, error), serve func(C, T) (any, error)) func(C) (any, error) {
	return func(c C) (any, error) {
		loaded, err := load(c)
		if err != nil {
			return nil, err
		}
		return serve(c, loaded)
	}
}

// HostOf returns the host by which a client on this machine reaches a listener.
func HostOf(a netip.AddrPort) string {
	host := a.Addr().Unmap().String()
	if a.Addr().Unmap().IsUnspecified() || host == "127.0.0.1" || host == "::1" {
		return "localhost"
	}
	return host
}

// PortOf returns the port of a listener.
func PortOf(a netip.AddrPort) string { return strconv.Itoa(int(a.Port())) }
