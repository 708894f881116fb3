// Package server assembles a broker: it locks the data directory, opens the hub, listens, passes connections to the
// front ends, applies changes of files, handles signals, and stops everything in the reverse order.
//
// It decides nothing about messages or users. It ends everything that it starts: Run returns when every goroutine has.
package server

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"sync/atomic"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/httpapi"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/audit"
	"github.com/turnstone-mq/turnstone/broker/internal/auth/loginsource"
	"github.com/turnstone-mq/turnstone/broker/internal/compat"
	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/repeats"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/watchdog"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/filter"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/listener"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/mapping"
	"github.com/turnstone-mq/turnstone/broker/internal/service/ban"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet"
	"github.com/turnstone-mq/turnstone/broker/internal/service/link"
	"github.com/turnstone-mq/turnstone/broker/internal/storage/scrub"
	"github.com/turnstone-mq/turnstone/broker/journal/vfs"
	"github.com/turnstone-mq/turnstone/internal/crash"
)

// Options of Run.
type Options struct {
	Config config.Config
	// ConfigFile is read again when it changes and on Reload; empty when there is none. Override applies the command line
	// to the file's configuration.
	ConfigFile string
	Override   func(config.Config) config.Config
	Reload     <-chan os.Signal
	// GeneratedUser is made with a password that the broker generates into InitialPasswordFile, unless there is an administrator.
	// Without a name there is none.
	GeneratedUser config.BootstrapUser
	Version       string
	Commit        string
	LogTo         io.Writer
	// PrintTo gets the variables with which the clients of a dialect connect; nil is allowed.
	PrintTo io.Writer
	// Notify is called with true when every listener accepts or the node waits to join a cluster, and with false when the stop begins; nil is allowed.
	Notify func(ready bool)
	// Declared objects are brought into force at the start, where they have changed since the last one.
	Declared Declared
	// ControlSocket is the path of a socket on which the broker's own user needs no login; empty for none. A request there calls Stop,
	// which ends the context of Run.
	ControlSocket string
	Stop          func()
	// OnStart is called before the start, and OnReady when every listener accepts; nil is allowed. Their log ignores log.level.
	OnStart func(*slog.Logger)
	OnReady func(*slog.Logger, []client.Listener)
	// Fatal ends the process at once: the journal cannot continue, or the broker is stuck and must stop.
	Fatal func()
	// Crashed ends the process at once after a panic in the state that connections share. Without it the panic continues.
	Crashed func()
}

// Server is one broker while it runs.
type Server struct {
	// Set by the steps of start, and safe for concurrent use afterwards.
	options      Options
	logger       *slog.Logger
	refusals     *repeats.Handler // of the logger
	level        *slog.LevelVar
	settings     *settings
	passwords    passwordFiles
	encryption   *encryptionKeys
	eraser       eraser
	provisioner  provisioner
	peers        *peers                  // nil for a single node
	expelled     *expulsion              // which ended the previous server of this process; nil for the first
	end          context.CancelCauseFunc // begins the stop
	hub          *hub.Hub
	logins       *loginsource.Chain // guarded by settings.mu
	volume       *volume
	disk         *vfs.Watched // of the journal
	watchdog     *watchdog.Watchdog
	scrubbed     scrub.Totals
	memoryUnread atomic.Bool // the log has said that the memory limit cannot be read
	directoryID  string      // also that of the cluster which the directory has founded
	management   *management.Service
	bans         *ban.Keeper
	links        *link.Service
	fleets       *fleet.Service
	deviceAPI    *deviceapi.Handler
	broker       *compat.Broker
	admin        *httpapi.Server
	api          switchHandler
	metricsOnly  switchHandler
	sockets      *listener.Set
	frontEnds    frontEnds
	bound        []client.Listener

	// Changed by the goroutine of Run.
	phase       atomic.Int32
	forced      bool           // it has stopped to become the only member of a new cluster
	undo        []func() error // the steps of stop, which run in reverse order
	running     crash.Group
	endWatchdog func() error // nil until it runs

	audit          atomic.Pointer[audit.Log] // nil without one; the control socket serves before it is open
	outage         atomic.Pointer[error]     // why a member cannot serve; set by watchOutages
	caughtUp       atomic.Bool               // see hasCaughtUp
	reloadFailures atomic.Uint64             // changed files that could not be used
}

// The phases of a server.
const (
	starting int32 = iota
	serving
	stopping
)

// Run serves until ctx ends and then stops in an orderly way. It returns the error that kept it from serving, or those of
// the stop.
func Run(ctx context.Context, o Options) error {
	if o.Crashed != nil {
		defer crash.EndProcess()
	}
	if o.OnStart != nil {
		o.OnStart(o.unfilteredLogger())
	}
	var expelled *expulsion
	for {
		s := newServer(o)
		s.expelled = expelled
		if o.Crashed != nil {
			crash.OnExit(s.crashed)
		}
		var err error
		expelled, err = s.run(ctx)
		s.refusals.Flush()
		if err != nil {
			return err
		}
		if expelled == nil && !s.forced || ctx.Err() != nil {
			s.logger.Info("stopped")
			return nil
		}
	}
}

// run serves until ctx ends, or the node is expelled from its cluster or forced into a new one, and stops.
func (s *Server) run(ctx context.Context) (expelled *expulsion, err error) {
	ctx, s.end = context.WithCancelCause(ctx)
	if err = s.start(ctx); err == nil {
		s.logPage()
		s.logger.Info("ready", s.addresses()...)
		if s.options.OnReady != nil {
			s.options.OnReady(s.options.unfilteredLogger(), slices.Clone(s.bound))
		}
		s.notify(true)
		<-ctx.Done()
	}
	switch {
	case errors.As(context.Cause(ctx), &expelled):
		if err = nil; s.hub != nil {
			expelled.cluster = s.hub.Incarnation()
		}
	case errors.Is(context.Cause(ctx), errForced):
		return nil, s.stopAndForce()
	case err == nil:
		s.notify(false)
		s.logger.Info("stopping", "drainSeconds", s.hub.Config().DrainSeconds)
		s.phase.Store(stopping)
		s.handOver()
	case s.peers != nil && ctx.Err() != nil: // a signal has ended the wait for the cluster
		err = nil
	}
	s.end(nil)
	return expelled, errors.Join(err, s.stop())
}

func (s *Server) notify(ready bool) {
	if s.options.Notify != nil {
		s.options.Notify(ready)
	}
}

func newServer(o Options) *Server {
	s := &Server{options: o, level: new(slog.LevelVar), encryption: newEncryptionKeys(o.Config), volume: newVolume(o.Config.DataDir)}
	s.refusals = repeats.New(newLogger(o.LogTo, o.Config.Log, s.level).Handler())
	s.logger = slog.New(s.refusals)
	s.settings, s.passwords.server, s.provisioner.server = &settings{server: s}, s, s
	s.eraser.server = s
	s.sockets = listener.New(listener.Options{
		Config: o.Config, Logger: s.logger, MaxFiles: func() int64 { return shareFiles().connections },
		AcceptPause: s.acceptPause, HeaderTimeout: httpapi.HeaderTimeout, HeaderBytes: httpapi.HeaderBytes,
	})
	s.api.Set(httpapi.Starting(o.Version))
	s.metricsOnly.Set(httpapi.Starting(o.Version))
	return s
}

func newLogger(w io.Writer, c config.Log, level *slog.LevelVar) *slog.Logger {
	level.Set(levelOf(c.Level))
	options := &slog.HandlerOptions{Level: level, ReplaceAttr: hideTokens}
	if c.Format == "json" {
		return slog.New(slog.NewJSONHandler(w, options))
	}
	return slog.New(slog.NewTextHandler(w, options))
}

// hideTokens keeps a token out of the log that a client has sent as its user name.
func hideTokens(_ []string, a slog.Attr) slog.Attr {
	if (a.Key == "user" || a.Key == "error") && a.Value.Kind() == slog.KindString {
		a.Value = slog.StringValue(audit.WithoutSecrets(a.Value.String()))
	}
	return a
}

func (o Options) unfilteredLogger() *slog.Logger {
	return newLogger(o.LogTo, config.Log{Format: o.Config.Log.Format, Level: "info"}, new(slog.LevelVar))
}

func levelOf(name string) slog.Level {
	var l slog.Level
	if err := l.UnmarshalText([]byte(name)); err != nil {
		panic(fmt.Sprintf("configuration with log level %q was not validated", name))
	}
	return l
}

// start brings the broker up, step by step. Health responds from the first listener on; messages flow after the last step.
func (s *Server) start(ctx context.Context) error {
	for _, step := range []func(context.Context) error{
		s.takeDirectory,
		s.fitRoom,
		s.warnOfLacks,
		s.loadCertificates,
		s.encryption.check,
		s.listenControl,
		s.listenAdmin,
		s.listenPeers,
		s.nameRestored,
		s.checkFounding,
		s.openHub,
		s.openLoginSources,
		s.startScrubber,
		s.awaitRoster,
		s.openAudit,
		s.holdLinks,
		s.provisioner.bootstrap,
		s.passwords.open,
		s.openFleets,
		s.describeBroker,
		s.provisioner.loadDefinitions,
		s.provisioner.loadDeclared,
		s.importVendors,
		s.provisioner.generateUser,
		s.startFleets,
		s.skipVersions,
		s.startFrontEnds,
		s.watchOutages,
		s.startManagement,
		s.shareKeys,
		s.eraser.start,
		s.serveAdmin,
		s.listenClients,
		s.listenVendors,
		s.listenFleets,
		s.watchFiles,
		s.startSys,
		s.startBans,
		s.startLinks,
		s.startWatchdog,
	} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	s.phase.Store(serving)
	return nil
}

// onStop registers a function that stop calls before those registered earlier.
func (s *Server) onStop(f func() error) { s.undo = append(s.undo, f) }

// stop undoes start.
func (s *Server) stop() error {
	s.phase.Store(stopping)
	var errs []error
	for _, undo := range slices.Backward(s.undo) {
		errs = append(errs, undo())
	}
	s.running.Wait()
	s.sockets.Wait()
	s.audit.Load().Close()    // when no request is left
	if s.endWatchdog != nil { // last: it ends a stop that is stuck
		errs = append(errs, s.endWatchdog())
	}
	return errors.Join(errs...)
}

// problems returns why the broker does not serve now.
func (s *Server) problems() []string {
	switch s.phase.Load() {
	case starting:
		return []string{"broker is starting"}
	case stopping:
		return []string{"broker is stopping"}
	}
	if v := s.watchdog.Verdict(); v.Stuck > 0 { // an outage is then its consequence
		return []string{v.Problem()}
	}
	if why := s.outage.Load(); why != nil && *why != nil {
		return []string{"node is unavailable: " + (*why).Error()}
	}
	return nil
}

func (s *Server) openHub(ctx context.Context) error {
	incarnation, err := ownIdentity(s.options.Config.DataDir, s.peers != nil && s.joins())
	if err != nil {
		return err
	}
	hold, err := readLoginHold(s.options.ConfigFile)
	if err != nil {
		return err
	}
	began := time.Now()
	s.disk = vfs.NewWatched(s.volume)
	formats := mapping.Formats{Logger: s.logger}
	h, err := hub.Open(hub.Options{
		Config: s.options.Config, FS: s.disk, Dir: filepath.Join(s.options.Config.DataDir, journalFolder),
		Incarnation: incarnation, Logger: s.logger, Fatal: s.fatal, Formats: formats, Selector: filter.Compiler(formats),
		JSONProperties: mapping.JSONProperties, Peers: s.peerOptions(ctx), Version: s.options.Version, EncryptionKeys: s.encryption,
		LoginHold: hold,
	})
	if err != nil {
		return s.refusal(err)
	}
	s.hub, s.directoryID = h, incarnation
	s.encryption.hub.Store(h)
	s.watchdog = s.newWatchdog()
	s.logger.Debug("data directory is open", "node", incarnation, "took", time.Since(began))
	endGuard, err := s.guardData()
	if err != nil {
		return errors.Join(err, h.Close(context.Background()))
	}
	s.onStop(endGuard)
	s.onStop(func() error { return h.Close(context.Background()) })
	return nil
}

// fatal ends the process without a clean stop: after a failed fsync the content of the disk is unknown, and the next start
// reads it.
func (s *Server) fatal(err error) {
	s.logger.Error("journal failed; the process ends", "error", err)
	s.options.Fatal()
}

// crashed ends the process after a panic in the state that all connections share.
func (s *Server) crashed(p *crash.Panic) {
	var attrs []any
	if served, ok := p.Owner.(slog.LogValuer); ok {
		attrs = []any{"connection", served}
	}
	crash.Log(s.logger, "the process ends without a clean stop because of an internal error; the next start recovers from the log; please report it", p, attrs...)
	s.options.Crashed()
}
