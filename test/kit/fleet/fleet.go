// Package fleet has clients of a fleet with the dialect aws-iot, and a ledger of what the broker has confirmed to them. They update one
// shadow together, watch it from a persistent session, run jobs, and revoke certificates. The soak test and the cluster test run the
// clients. The benchmark uses API, Conn and Issuer alone.
package fleet

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"net/http"
	"sync"
	"time"

	"github.com/turnstone-mq/turnstone/test/kit/churn/request"
)

// A Broker is the way to one broker process.
type Broker struct {
	Dial  func() (net.Conn, error) // connects to an iot listener that has a certificate
	Track request.Tracker          // may be nil
	// OnFailure gets the error of Client.Run when it occurs, since Run returns only after the client's other requests. It may be nil.
	OnFailure func(error)
}

func (b Broker) track(name string) (done func()) {
	if b.Track == nil {
		return func() {}
	}
	return b.Track(name)
}

// Prepare creates the things, the clients' certificate and the observer's session. It follows AddKey, and may be repeated until a client runs.
func (l *Ledger) Prepare(ctx context.Context, b Broker) error {
	api := NewAPI(b)
	defer api.Close()
	if err := api.CreatePolicy(ctx, policy, "iot:*", "*"); err != nil {
		return err
	}
	for _, thing := range things {
		if err := api.AddDevice(ctx, thing, l.certificate, policy); err != nil {
			return err
		}
	}
	c, err := Connect(b, l.certificate, observerID, Persistent)
	if err != nil {
		return err
	}
	defer c.Close()
	return c.Subscribe(1, shadowTopic+"/update/accepted")
}

const policy = "everything"

var things = []string{"thing-0", "thing-1", "thing-2"}

// A Client is a device and its back end. One goroutine has it at a time.
type Client struct {
	Name   string
	ledger *Ledger
	random *rand.Rand

	updates, jobs, certificates int  // that it has begun
	job                         *job // the present one; nil between jobs
}

// NewClient returns a client that reports to the ledger.
func (l *Ledger) NewClient(name string, random *rand.Rand) *Client {
	c := &Client{Name: name, ledger: l, random: random}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.clients = append(l.clients, c)
	return c
}

// A worker is one goroutine of a client, with a connection of its own.
type worker struct {
	*Client
	ctx    context.Context
	broker Broker
	api    *API
	conn   *Conn
	random *rand.Rand
	stop   <-chan struct{}
}

// work connects, and calls do with a worker.
func (c *Client) work(ctx context.Context, b Broker, seed uint64, stop <-chan struct{}, do func(*worker) error) error {
	w := &worker{Client: c, ctx: ctx, broker: b, api: NewAPI(b), random: rand.New(rand.NewPCG(seed, 0)), stop: stop}
	defer w.api.Close()
	var err error
	if w.conn, err = Connect(b, c.ledger.certificate, c.ledger.newClientID(), Clean); err != nil {
		return c.ledger.tolerate(err)
	}
	defer w.conn.Close()
	return do(w)
}

// Run works until stop is closed. It returns the first error that the ledger does not excuse, and may then be called again, also for
// another node. Requests end with their sockets or with ctx.
func (c *Client) Run(ctx context.Context, b Broker, stop <-chan struct{}) (err error) {
	var running sync.WaitGroup
	var failed sync.Once
	ending, end := context.WithCancel(ctx)
	defer end()
	running.Go(func() { // ends with stop or the first part that ends
		select {
		case <-stop:
			end()
		case <-ending.Done():
		}
	})
	for _, part := range []func(*worker) error{(*worker).useShadow, (*worker).runJobs, (*worker).revokeCertificates} {
		seed := c.random.Uint64()
		running.Go(func() { // the same
			defer end()
			if failure := c.work(ctx, b, seed, ending.Done(), part); failure != nil {
				failed.Do(func() {
					err = failure
					if b.OnFailure != nil {
						b.OnFailure(failure)
					}
				})
			}
		})
	}
	running.Wait()
	return err
}

// loop takes random steps, with pauses, until the client is stopped.
func (w *worker) loop(maxPause time.Duration, steps ...func() error) error {
	for d := time.Duration(0); w.pause(d); d = time.Duration(w.random.Int64N(int64(maxPause))) {
		if err := w.ledger.tolerate(pick(w, steps...)()); err != nil {
			return err
		}
	}
	return nil
}

// pause waits, and reports whether the client should go on.
func (w *worker) pause(d time.Duration) bool {
	select {
	case <-w.stop:
		return false
	case <-w.ctx.Done():
		return false
	case <-time.After(d):
		return true
	}
}

func pick[T any](w *worker, from ...T) T { return from[w.random.IntN(len(from))] }

// A Refusal is a negative response: of HTTP, on a topic for rejections, or to CONNECT.
type Refusal struct {
	Request string
	Status  int    // of HTTP, or the nearest one
	Code    string // a name such as ResourceNotFound; may be empty
	Message string
}

func (r *Refusal) Error() string {
	return fmt.Sprintf("%s is refused with %d %s: %.300s", r.Request, r.Status, r.Code, r.Message)
}

// refusalOf returns the refusal in an error; the zero value if there is none.
func refusalOf(err error) Refusal {
	if r, ok := errors.AsType[*Refusal](err); ok {
		return *r
	}
	return Refusal{}
}

// isBusy reports whether an error says that the node cannot serve now. The request may have taken effect.
func isBusy(err error) bool {
	return refusalOf(err).Status == http.StatusServiceUnavailable || errors.Is(err, errNoResponse)
}
