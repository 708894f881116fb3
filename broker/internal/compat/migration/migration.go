// Package migration moves the definitions and the messages of a running RabbitMQ or Mosquitto to a running Turnstone, while the
// clients of both brokers work. It is a client of the admin API and of the old broker. Package cli calls it.
//
// Invariants:
//   - All state is in Turnstone's catalogue: the objects of Owner, and among them one global parameter with the phase. Every step
//     compares these with the old broker and makes what is missing, so a command can end anywhere and run again.
//   - The import only creates. An object that exists stays as it is, whoever made it, so no administrator is replaced. What is
//     deleted at the old broker stays too: people clean up there behind the clients that have left.
//   - The old broker is only read, apart from the messages that the links move.
//   - Links are removed only after a quiet period in which nothing has moved, because the old broker's counts lag.
//
// A link joins two queues, and never two exchanges: both brokers route a message to their own copy of a shared queue, so a message that
// also passed between the exchanges would arrive twice.
package migration

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/console"
)

// Owner owns what a migration creates. It is also the name of the links' user, and of the global parameter with the phase.
const Owner = "turnstone-migrate"

// DefaultQuietPeriod is more than two of the intervals in which RabbitMQ collects statistics by default.
const DefaultQuietPeriod = 12 * time.Second

// An OldBroker is the broker that a migration leaves.
type OldBroker interface {
	// survey returns what Turnstone needs in order to replace the broker, given the objects that Turnstone has.
	survey(ctx context.Context, present inventory) (*plan, error)
	// observe returns what the broker reports of itself, which may be some seconds old.
	observe(ctx context.Context, links []client.Link) (activity, error)
	// stranded returns the messages that the links leave behind.
	stranded(ctx context.Context, admin *client.Client, links []client.Link) ([]note, error)
	// Close ends the connections to the broker.
	Close()
}

// A Migration is one run of a command. Its methods are the commands.
type Migration struct {
	Admin *client.Client
	Old   OldBroker
	// QuietPeriod is how long nothing must happen at a broker before it counts as unused.
	QuietPeriod time.Duration
	// Force lets Finish and Undo go on although clients or messages stay behind, or the old broker does not answer.
	Force bool
	Out   io.Writer

	// These are the results of the last reconciliation.
	present inventory
	plan    *plan

	hasWritten bool // the links have this run's password
	shown      map[note]bool
}

// DryRun prints what Start would do, and what cannot be migrated.
func (m *Migration) DryRun(ctx context.Context) error {
	if err := m.survey(ctx); err != nil {
		return err
	}
	imports, notes := m.plan.imports(m.present)
	_, refusals, err := m.apply(ctx, Owner, imports, dryRun)
	if err != nil {
		return err
	}
	links := m.plan.links(phaseLinked, m.present, refusals, rewrite)
	_, refusedLinks, err := m.apply(ctx, Owner, links, dryRun)
	if err != nil {
		return err
	}
	m.show(slices.Concat(m.plan.notes, m.plan.advice, notes, notesOf(refusals), notesOf(refusedLinks)))
	m.printf("would import %s, and keep %s with %s", amount(len(imports)-len(refusals), "object"), amount(len(links)-len(refusedLinks), "link"), m.plan.LinkURL)
	now, err := m.observe(ctx, fromOld)
	if err == nil {
		m.printf("%s", now)
	}
	return err
}

// Start imports the definitions and links the brokers, or goes on doing so. It returns when the links work.
func (m *Migration) Start(ctx context.Context) error {
	if err := m.survey(ctx); err != nil {
		return err
	}
	switch m.present.state.Phase {
	case "":
		if err := m.begin(ctx); err != nil {
			return err
		}
	case phaseFinishing, phaseFinished:
		return errors.New("the migration is being finished: go on with --finish")
	case phaseUndoing, phaseUndone:
		return errors.New("the migration is being undone: go on with --undo")
	}
	m.show(m.plan.advice)
	if _, err := m.reconcile(ctx); err != nil {
		return err
	}
	return m.awaitLinks(ctx)
}

// Watch prints the progress after Start, and picks up new definitions. It returns when the old broker has no clients left.
func (m *Migration) Watch(ctx context.Context) error {
	last, err := m.await(ctx, fromOld, m.quietly(func(o observation) bool { return len(o.clients) == 0 }))
	if err == nil {
		m.printf("no client is left at the old broker: run the command with --finish, which moves the remaining %s", amount(last.total(), "message"))
	}
	return err
}

// Finish moves all messages to Turnstone, removes the links and releases the imported objects.
func (m *Migration) Finish(ctx context.Context) error {
	if err := m.list(ctx); err != nil {
		return err
	}
	verdict := "the old broker can be switched off"
	switch m.present.state.Phase {
	case "":
		return errNoMigration
	case phaseUndone:
		return errors.New("the migration is undone except for its objects: go on with --undo")
	case phaseFinished:
		verdict = "an earlier run has moved the messages"
	default:
		complete, err := m.drainOld(ctx)
		if err != nil {
			return err
		}
		if !complete {
			verdict = "clients or messages may remain at the old broker, and are lost if you switch it off"
		}
		if err := m.enter(ctx, phaseFinished); err != nil {
			return err
		}
	}
	if err := m.dissolve(ctx); err != nil {
		return err
	}
	m.printf("the migration is finished: %s", verdict)
	return nil
}

var errNoMigration = errors.New("no migration is under way: it has not begun, or it is finished or undone")

// drainOld moves the old broker's messages, and reports whether it has left nothing behind. Only Force leaves something behind.
func (m *Migration) drainOld(ctx context.Context) (complete bool, err error) {
	if err := m.survey(ctx); err != nil {
		return false, m.unlessGone(err)
	}
	if !m.Force {
		if err := m.refuseClients(ctx); err != nil {
			return false, err
		}
	}
	last, quiet, err := m.drain(ctx, phaseFinishing, fromOld)
	if err != nil {
		return false, err
	}
	left, err := m.Old.stranded(ctx, m.Admin, last.links)
	if err != nil {
		return false, err
	}
	if m.show(left); len(left) > 0 && !m.Force {
		return false, errors.New("cannot finish: messages remain at the old broker; see to them, or add --force to leave them there")
	}
	return quiet && len(left) == 0, nil
}

// Undo waits until Turnstone's clients have left, moves all messages back, and removes what the migration has created.
func (m *Migration) Undo(ctx context.Context) error {
	if err := m.list(ctx); err != nil {
		return err
	}
	switch m.present.state.Phase {
	case "":
		return errNoMigration
	case phaseFinished:
		return errors.New("a finished migration cannot be undone: go on with --finish")
	case phaseUndone:
	default:
		if err := m.drainNew(ctx); err != nil {
			return err
		}
		if err := m.enter(ctx, phaseUndone); err != nil {
			return err
		}
	}
	if err := m.dissolve(ctx); err != nil {
		return err
	}
	m.printf("the migration is undone")
	return nil
}

// drainNew moves Turnstone's messages back. They follow the consumers for as long as Turnstone has clients.
func (m *Migration) drainNew(ctx context.Context) error {
	if err := m.survey(ctx); err != nil {
		return m.unlessGone(err)
	}
	if !m.Force {
		if err := m.enter(ctx, phaseLinked); err != nil {
			return err
		}
		if _, err := m.await(ctx, fromNew, func(o observation) bool { return len(o.clients) == 0 }); err != nil {
			return err
		}
	}
	_, _, err := m.drain(ctx, phaseUndoing, fromNew)
	return err
}

// unlessGone returns an error of survey, unless the old broker does not answer and the run is forced.
func (m *Migration) unlessGone(err error) error {
	if _, silent := errors.AsType[*unreachableError](err); !silent || !m.Force {
		return err
	}
	m.printf("no messages are moved: %v", err)
	return nil
}

// An unreachableError means that no connection to the old broker came about.
type unreachableError struct{ error }

func (e *unreachableError) Error() string { return "cannot reach the old broker: " + e.error.Error() }

func (m *Migration) printf(format string, args ...any) {
	fmt.Fprintln(m.Out, console.Visible(fmt.Sprintf(format, args...)))
}

// A note tells the operator of something that is not migrated, or that needs care.
type note struct{ what, why string }

// show prints the notes that this run has not printed yet. Notes with the same reason stand together.
func (m *Migration) show(notes []note) {
	if m.shown == nil {
		m.shown = make(map[note]bool)
	}
	var reasons []string
	subjects := make(map[string][]string)
	for _, n := range notes {
		if m.shown[n] {
			continue
		}
		if m.shown[n] = true; subjects[n.why] == nil {
			reasons = append(reasons, n.why)
		}
		subjects[n.why] = append(subjects[n.why], n.what)
	}
	for _, why := range reasons {
		for _, what := range subjects[why] {
			m.printf("* %s", what)
		}
		m.printf("    %s", why)
	}
}

// amount returns a number with its noun.
func amount(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// some returns the first few of a list.
func some(names []string) string {
	const most = 3
	if len(names) > most {
		return fmt.Sprintf("%s and %d more", strings.Join(names[:most], ", "), len(names)-most)
	}
	return strings.Join(names, ", ")
}

func queueKey(vhost, name string) object.Key {
	return object.Key{Kind: object.KindQueue, VirtualHost: vhost, Name: name}
}
