package auth

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// A judge is an Authorizer that allows every question without the word "secret", and answers none with "stall".
type judge struct {
	people
	strict    atomic.Bool // it allows nothing
	questions atomic.Int64
	last      atomic.Value
}

func (j *judge) Authenticate(ctx context.Context, c Credentials) (Claims, error) {
	claims, err := j.people.Authenticate(ctx, c)
	claims.Delegated = true
	return claims, err
}

func (*judge) Questions(c Check) ([][]string, bool) {
	return [][]string{{c.Client.User, c.VirtualHost, string(c.Action), string(c.Resource), c.Name, c.Topic, c.Key}}, true
}

func (j *judge) Authorize(ctx context.Context, question []string) error {
	text := strings.TrimSpace(strings.Join(question, " "))
	j.questions.Add(1)
	j.last.Store(text)
	if time.Sleep(j.delay); j.down.Load() || strings.Contains(text, "stall") {
		<-ctx.Done()
		return fmt.Errorf("%w: %w", ErrNoAnswer, ctx.Err())
	}
	if j.strict.Load() || strings.Contains(text, "secret") {
		return Refusal("no")
	}
	return nil
}

// withJudge runs a test with the access of a user who has the role staff, for an hour.
func withJudge(t *testing.T, test func(*world, *judge, *Access)) {
	inBubble(t, func(w *world) {
		j := &judge{people: people{delay: 10 * time.Millisecond}}
		w.chain(link{config.LoginSource{Name: "web", Grants: staff, MaxLoginSeconds: 3600}, j})
		ann := w.mustLogin(as("ann", "right"))
		j.questions.Store(0)
		test(w, j, ann)
	})
}

func isDenied(err error) bool { return errors.As(err, new(*Denied)) }

func TestServerDecidesWhatRolesLeaveOpen(t *testing.T) {
	withJudge(t, func(w *world, j *judge, ann *Access) {
		w.apply(wish(t, object.KindRole, "/", "staff", object.RoleSpec{Read: "^staff", Topics: []object.RoleRule{{Filter: "no/#", Publish: true, Deny: true}}}))
		for i, c := range []struct {
			check   func() error
			allowed bool
			asks    string
		}{
			{func() error { return ann.Read(OnQueue, "staff") }, true, ""},
			{func() error { return ann.PublishTo("amq.topic", "no/1") }, false, ""},
			{func() error { return ann.Read(OnQueue, "secret") }, false, "ann / read queue secret"},
			{func() error { return ann.Write(OnExchange, "") }, true, "ann / write exchange amq.default"},
			{func() error { return ann.PublishTo("x", "a/b") }, true, "ann / publish exchange x a/b a.b"},
			{func() error { return ann.Subscribe("a/+/#") }, true, "ann / subscribe exchange amq.topic a/+/# a.*.#"},
			{func() error { return ann.SubscribeTo("x", "a/*/#/b") }, true, "ann / subscribe exchange x a/+/# a.*.#.b"},
		} {
			j.last.Store("")
			if err := c.check(); (err == nil) != c.allowed || j.last.Load() != c.asks {
				t.Errorf("check %d asks %q and ends with %v", i, j.last.Load(), err)
			}
		}
		w.config.MQTT.Subscribe = config.SubscribeFilter
		if ann.PublishesFreely() || ann.Filters() || !isDenied(ann.SubscribePartly("secret/#")) {
			t.Error("a topic or a subscription can bypass the server")
		}
	})
}

func TestServerDecidesAboutVirtualHosts(t *testing.T) {
	withJudge(t, func(w *world, j *judge, _ *Access) {
		j.strict.Store(true)
		_, atLogin := w.login(as("bob", "right"))
		_, later := w.mustLogin(Credentials{User: "bob", Password: "right"}).In("/")
		if !isDenied(atLogin) || !isDenied(later) || !strings.Contains(Reason(later), "source 'web': no") {
			t.Errorf("got %v and %v", atLogin, later)
		}
	})
}

func TestRightsAreAskedOnceUntilTheyAreOutdated(t *testing.T) {
	withJudge(t, func(w *world, j *judge, ann *Access) {
		var clients sync.WaitGroup
		for range 100 {
			clients.Go(func() {
				if err := w.mustLogin(as("ann", "right")).Read(OnQueue, "q"); err != nil {
					t.Error(err)
				}
			})
		}
		clients.Wait()
		j.strict.Store(true)
		time.Sleep(59 * time.Second)
		if ann.Tick(time.Now()); ann.Read(OnQueue, "q") != nil || ann.Revision() != 0 || j.questions.Load() != 1 {
			t.Errorf("%d questions, and revision %d", j.questions.Load(), ann.Revision())
		}
		time.Sleep(2 * time.Second)
		if ann.Tick(time.Now()); ann.Revision() != 1 || !isDenied(ann.Read(OnQueue, "q")) {
			t.Error("an outdated answer stays in use")
		}
		before := w.Generation()
		j.strict.Store(false)
		if w.DropCache(); w.Generation() == before || ann.Read(OnQueue, "q") != nil {
			t.Error("a dropped answer stays in use")
		}
	})
}

func TestSilentServerGrantsNothingAndDelaysOnlyRequests(t *testing.T) {
	withJudge(t, func(w *world, j *judge, ann *Access) {
		j.down.Store(true)
		held := []*Access{ann.Presuming(), ann.ForWill(), w.AccessOf(ann.Owner(), "/", "id")}
		for i, a := range held {
			if err := errors.Join(a.Subscribe("t"), a.Write(OnExchange, "x")); err != nil || j.questions.Load() != 0 {
				t.Errorf("access %d has asked the server: %v", i, err)
			}
		}
		for i := range 10 {
			if err := ann.Read(OnQueue, fmt.Sprint(i)); !errors.Is(err, ErrBusy) || isDenied(err) {
				t.Errorf("got %v", err)
			}
		}
		if j.questions.Load() != toleratedSilences {
			t.Errorf("a silent server got %d questions", j.questions.Load())
		}
		time.Sleep(2 * time.Hour)
		for i, a := range held {
			if a.Subscribe("t") == nil {
				t.Errorf("access %d outlasts its login", i)
			}
		}
	})
}

func TestLookupEndsWithItsConnection(t *testing.T) {
	withJudge(t, func(w *world, j *judge, ann *Access) {
		ended, began := make(chan struct{}), time.Now()
		j.down.Store(true)
		ann.AskUntil(ended)
		time.AfterFunc(time.Second, func() { close(ended) })
		for _, name := range []string{"q", "r"} {
			if err := ann.Read(OnQueue, name); !errors.Is(err, ErrBusy) || time.Since(began) != time.Second {
				t.Errorf("after %v: %v", time.Since(began), err)
			}
		}
		j.down.Store(false)
		if err := w.mustLogin(as("ann", "right")).Read(OnQueue, "q"); err != nil {
			t.Errorf("another connection gets %v", err)
		}
	})
}

func TestUsersTakeTurnsAtTheServer(t *testing.T) {
	withJudge(t, func(w *world, j *judge, ann *Access) {
		bob := w.mustLogin(as("bob", "right"))
		var flood sync.WaitGroup
		defer flood.Wait()
		for i := range 1000 {
			flood.Go(func() { ann.Read(OnQueue, fmt.Sprint(i)) }) //nolint:errcheck // only its load matters
		}
		time.Sleep(j.delay / 2)
		began := time.Now()
		if err := bob.Read(OnQueue, "q"); err != nil || time.Since(began) > 2*j.delay {
			t.Errorf("after %v: %v", time.Since(began), err)
		}
	})
}

func TestOneUserCannotSilenceTheServerForOthers(t *testing.T) {
	withJudge(t, func(w *world, j *judge, ann *Access) {
		bob := w.mustLogin(as("bob", "right"))
		var flood sync.WaitGroup
		for i := range MaxLookups {
			flood.Go(func() { ann.Read(OnQueue, fmt.Sprint("stall", i)) }) //nolint:errcheck // only its load matters
		}
		for _, name := range []string{"during", "after"} {
			time.Sleep(j.delay / 2)
			began := time.Now()
			if err := bob.Read(OnQueue, name); err != nil || time.Since(began) != j.delay {
				t.Errorf("%s the flood, after %v: %v", name, time.Since(began), err)
			}
			flood.Wait()
		}
	})
}

func TestRenewalCannotChangeWhoDecides(t *testing.T) {
	inBubble(t, func(w *world) {
		own := w.bearing(Claims{}, staff...)
		w.chain(link{config.LoginSource{Name: "idp"}, new(judge)})
		delegated := w.mustLogin(as("ann", "right"))
		if !errors.Is(own.Renew(delegated), ErrCredentials) || !errors.Is(delegated.Renew(own), ErrCredentials) || own.IsDelegated() || !delegated.IsDelegated() {
			t.Error("the renewal is not refused")
		}
	})
}

func TestUsedRightsOutlastAnOutage(t *testing.T) {
	inBubble(t, func(w *world) {
		j := new(judge)
		w.chain(link{config.LoginSource{Name: "web", Grants: staff, OutageSeconds: new(600)}, j})
		ann := w.mustLogin(as("ann", "right"))
		use := func(name string) error { return ann.Read(OnQueue, name) }
		if err := errors.Join(use("used"), use("revoked")); err != nil {
			t.Fatal(err)
		}
		time.Sleep(5 * time.Minute)
		later := w.mustLogin(as("ann", "right"))
		j.strict.Store(true)
		if !isDenied(use("revoked")) {
			t.Error("a no does not end a right")
		}
		j.down.Store(true)
		time.Sleep(time.Minute)
		if err := use("used"); err != nil {
			t.Fatal(err)
		}
		if use("revoked") == nil || use("new") == nil || later.Read(OnQueue, "used") == nil {
			t.Error("an outage grants a right that the login did not have")
		}
		if err := use("used"); err != nil {
			t.Fatal(err)
		}
		for range 500 {
			time.Sleep(time.Second)
			began := time.Now()
			if err := use("used"); err != nil || time.Since(began) > 0 {
				t.Fatalf("got %v after %v", err, time.Since(began))
			}
		}
		time.Sleep(100 * time.Second)
		if err := use("used"); !errors.Is(err, ErrBusy) {
			t.Errorf("after outageSeconds, got %v", err)
		}
	})
}

func TestNoAfterAnOutageEndsARight(t *testing.T) {
	withJudge(t, func(_ *world, j *judge, ann *Access) {
		for _, isDown := range []bool{false, true} {
			j.down.Store(isDown)
			if err := ann.Read(OnQueue, "q"); err != nil {
				t.Fatal(err)
			}
			time.Sleep(2 * time.Minute)
		}
		j.strict.Store(true)
		j.down.Store(false)
		if !isDenied(ann.Read(OnQueue, "q")) {
			t.Error("the right outlasts a no")
		}
		j.down.Store(true)
		time.Sleep(time.Minute)
		if ann.Read(OnQueue, "q") == nil {
			t.Error("the next outage brings the right back")
		}
	})
}
