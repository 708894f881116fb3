package main

import (
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"regexp"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/test/bench/check"
	"github.com/turnstone-mq/turnstone/test/kit/fleet"
)

// fleetWorks returns the works of -fleet. They run on three nodes with the dialect aws-iot, over which the clients are spread.
func fleetWorks(of scale) []work {
	all := []work{
		{name: "fleet-registry", what: fmt.Sprintf("%d things, each with a certificate that has a policy", of.devices), many: of.devices, measure: registry},
		{name: "fleet-shadows-1KB", what: fmt.Sprintf("%d devices that update their shadows with QoS 1, and await each response", of.updaters),
			many: of.updaters, size: 1024, measure: shadowUpdates},
		{name: "fleet-reconnect", what: fmt.Sprintf("%d devices that connect again with mutual TLS, subscribe, and get their shadows of 1 KB", of.reconnects),
			many: of.reconnects, size: 1024, measure: reconnect},
	}
	for i := range all {
		all[i].placement, all[i].fleet = spread, true
	}
	return all
}

const (
	registrars = 192  // requests of a registration that are under way
	arrivals   = 1000 // devices that are between their handshakes and their first responses
	// fleetTimeout bounds the life of a device's connection beyond the measurement.
	fleetTimeout = 5 * time.Minute
)

// A deviceFleet is the devices of one measurement.
type deviceFleet struct {
	*site
	brokers []fleet.Broker
	issuer  fleet.Issuer
	// certificates and conns have an entry for each device, unless the devices never connect.
	certificates []tls.Certificate
	conns        []*fleet.Conn
}

func thingName(n int) string   { return fmt.Sprintf("device-%07d", n) }
func shadowTopic(n int) string { return "$aws/things/" + thingName(n) + "/shadow" }

// newFleet creates the access key, and a policy for the topics of a device's own thing.
func (s *site) newFleet() (f *deviceFleet, err error) {
	f = &deviceFleet{site: s}
	for _, n := range s.cluster.Nodes {
		f.brokers = append(f.brokers, fleet.Broker{Dial: func() (net.Conn, error) { return net.Dial("tcp", n.Address("iot")) }})
		admin, err := client.New(client.Options{URL: "http://" + n.Address("http"), User: s.user, Password: s.password})
		if err != nil {
			return nil, err
		}
		err = fleet.AddKey(s.ctx, admin) // through each node, so that each knows it
		if admin.Close(); err != nil {
			return nil, err
		}
	}
	api := fleet.NewAPI(f.brokers[0])
	defer api.Close()
	f.issuer, err = fleet.NewIssuer()
	return f, errors.Join(err, api.CreatePolicy(s.ctx, "own", "iot:*", "arn:aws:iot:*:*:*/*${iot:Connection.Thing.ThingName}*"))
}

// forEach calls do for the numbers up to count, in so many goroutines. It ends at the first error.
func (f *deviceFleet) forEach(count, goroutines int, do func(ctx context.Context, n int) error) error {
	var next atomic.Int64
	running, ctx := errgroup.WithContext(f.ctx)
	for range min(count, goroutines) {
		running.Go(func() error { // ends with the numbers
			for n := int(next.Add(1)) - 1; n < count && ctx.Err() == nil; n = int(next.Add(1)) - 1 {
				if err := do(ctx, n); err != nil {
					return fmt.Errorf("%s: %w", thingName(n), err)
				}
			}
			return ctx.Err()
		})
	}
	return running.Wait()
}

func (f *deviceFleet) register(count int) error {
	const progressEvery = 100_000
	var apis []*fleet.API
	for _, b := range f.brokers {
		api := fleet.NewAPI(b)
		defer api.Close()
		apis = append(apis, api)
	}
	return f.forEach(count, registrars, func(ctx context.Context, n int) error {
		if n > 0 && n%progressEvery == 0 {
			f.progress("%d of %d devices", n, count)
		}
		certificate := f.issuer.Issue(thingName(n))
		if f.certificates != nil {
			f.certificates[n] = certificate
		}
		return apis[n%len(apis)].AddDevice(ctx, thingName(n), certificate, "own")
	})
}

// registry measures registered devices: how fast they are added, and their memory on the node that needs the most.
func registry(s *site, w work) (figures, error) {
	f, err := s.newFleet()
	if err != nil {
		return nil, err
	}
	before, err := f.memory()
	if err != nil {
		return nil, err
	}
	span, err := s.begin(0)
	if err != nil {
		return nil, err
	}
	profiles := s.profileNodes(&load{work: w, leaders: []int{0}})
	err = f.register(w.many)
	result, ended := span.end(uint64(w.many))
	if err = errors.Join(err, ended, profiles.Wait()); err != nil {
		return nil, err
	}
	result[registered] = result[rate]
	delete(result, rate)
	s.pause(settling)
	after, err := f.memory()
	for node := range after {
		for name, bytes := range after[node] {
			result[name] = max(result[name], (bytes-before[node][name])/float64(w.many))
		}
	}
	return result, err
}

var liveHeap = regexp.MustCompile(`# HeapAlloc = (\d+)`)

// memory returns the resident bytes of each node, and the bytes of its heap after a collection.
func (f *deviceFleet) memory() (nodes []figures, _ error) {
	usages, err := f.cluster.Usages()
	if err != nil {
		return nil, err
	}
	for i, n := range f.cluster.Turnstone.Nodes {
		profile, err := n.Get(f.ctx, "/debug/pprof/heap?gc=1&debug=1")
		match := liveHeap.FindSubmatch(profile)
		if match == nil {
			return nil, errors.Join(fmt.Errorf("node %s has no heap profile", n.Name), err)
		}
		heap, err := strconv.ParseFloat(string(match[1]), 64)
		if err != nil {
			return nil, err
		}
		nodes = append(nodes, figures{perDevice: float64(usages[i].Resident), heapPerDevice: heap})
	}
	return nodes, nil
}

// withDevices registers and connects the devices of a work, each of which writes its shadow. Then it measures.
func withDevices(s *site, w work, measure func(*deviceFleet) (figures, error)) (figures, error) {
	if room, err := affordable(max(w.many, enoughFiles)); err != nil || room < w.many {
		return nil, errors.Join(fmt.Errorf("the limit of open files (ulimit -Hn) has no room for %d connections", w.many), err)
	}
	f, err := s.newFleet()
	if err != nil {
		return nil, err
	}
	f.certificates, f.conns = make([]tls.Certificate, w.many), make([]*fleet.Conn, w.many)
	if err := f.register(w.many); err != nil {
		return nil, err
	}
	for i, b := range f.brokers {
		f.brokers[i].Dial = func() (net.Conn, error) {
			socket, err := b.Dial()
			if err == nil {
				time.AfterFunc(s.warmUp+s.length+fleetTimeout, func() { socket.Close() }) //nolint:errcheck // it is closed unless the broker hangs
			}
			return socket, err
		}
	}
	defer f.disconnect()
	if err := f.connect("/update", reportedState(w.size, 0), nil); err != nil {
		return nil, err
	}
	return measure(f)
}

// connect has each device connect, subscribe to the responses of an operation, and request it once.
func (f *deviceFleet) connect(operation, members string, onResponse func([]byte) error) error {
	return f.forEach(len(f.conns), arrivals, func(_ context.Context, n int) (err error) {
		if f.conns[n], err = fleet.Connect(f.brokers[n%len(f.brokers)], f.certificates[n], thingName(n), fleet.Clean); err != nil {
			return err
		}
		topic := shadowTopic(n) + operation
		if err := f.conns[n].Subscribe(1, topic+"/accepted", topic+"/rejected"); err != nil {
			return err
		}
		response, err := f.conns[n].Request(topic, "first", members)
		if err != nil || onResponse == nil {
			return err
		}
		return onResponse(response)
	})
}

func (f *deviceFleet) disconnect() {
	for _, c := range f.conns {
		if c != nil {
			c.Close()
		}
	}
}

// reportedState returns the member state of an update of about size bytes, whose 16 values all depend on a number.
func reportedState(size, number int) string {
	const values, perKey = 16, len(`"key-00":"",`)
	var members []string
	for i := range values {
		members = append(members, fmt.Sprintf(`"key-%02d":"%0*d"`, i, size/values-perKey, number))
	}
	return `"state":{"reported":{` + strings.Join(members, ",") + "}}"
}

// shadowUpdates measures a closed loop in which each device has one update under way. Each must raise the version by one.
func shadowUpdates(s *site, w work) (figures, error) {
	return withDevices(s, w, func(f *deviceFleet) (figures, error) {
		var (
			accepted           atomic.Uint64
			measuring, stopped atomic.Bool
			running            errgroup.Group
			mu                 sync.Mutex
			latency            check.Histogram // guarded by mu
		)
		states := [...]string{reportedState(w.size, 1), reportedState(w.size, 2)}
		running.Go(func() error { // ends with stopped
			return f.forEach(w.many, w.many, func(ctx context.Context, n int) error {
				for version, topic := 2, shadowTopic(n)+"/update"; !stopped.Load() && ctx.Err() == nil; version++ {
					began := time.Now()
					response, err := f.conns[n].Request(topic, "u"+strconv.Itoa(version), states[version%len(states)])
					if err == nil {
						err = checkVersion(response, version)
					}
					if err != nil {
						return err
					}
					if accepted.Add(1); measuring.Load() {
						mu.Lock()
						latency.Add(time.Since(began))
						mu.Unlock()
					}
				}
				return nil
			})
		})
		s.pause(s.warmUp)
		measuring.Store(true)
		var result figures
		span, err := s.begin(accepted.Load())
		if err == nil {
			profiles := s.profileNodes(&load{work: w, leaders: []int{0}})
			s.pause(s.length)
			result, err = span.end(accepted.Load())
			err = errors.Join(err, profiles.Wait())
		}
		stopped.Store(true)
		if err = errors.Join(running.Wait(), err); err != nil {
			return nil, err
		}
		addLatency(result, &latency)
		return result, nil
	})
}

// checkVersion looks for the version in a response without decoding it, which would take the broker's processors.
func checkVersion(response []byte, want int) error {
	_, rest, _ := strings.Cut(string(response), `"version":`)
	if end := strings.IndexAny(rest, ",}"); end < 0 || rest[:end] != strconv.Itoa(want) {
		return fmt.Errorf("the response does not have version %d: %s", want, response)
	}
	return nil
}

// reconnect measures the time from the loss of all connections until the last device has its shadow.
func reconnect(s *site, w work) (figures, error) {
	return withDevices(s, w, func(f *deviceFleet) (figures, error) {
		s.pause(s.warmUp)
		span, err := s.begin(0)
		if err != nil {
			return nil, err
		}
		profiles := s.profileNodes(&load{work: w, leaders: []int{0}})
		f.disconnect()
		err = f.connect("/get", "", func(response []byte) error { return checkVersion(response, 1) })
		result, ended := span.end(uint64(w.many))
		if err = errors.Join(err, ended, profiles.Wait()); err != nil {
			return nil, err
		}
		result[connected], result[reconnected] = result[rate], float64(w.many)/result[rate]
		delete(result, rate)
		delete(result, written)
		return result, nil
	})
}
