package login_test

import (
	"context"
	"crypto/tls"
	"flag"
	"fmt"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/eclipse/paho.golang/paho"

	"github.com/turnstone-mq/turnstone/test/conformance/process"
)

var stormClients = flag.Int("login.clients", 200, "how many clients connect at once in TestStorm")

// clientsPerUser share a name and a password.
const clientsPerUser = 10

// A stormClient is one of many clients that connect at once.
type stormClient struct {
	paho.Connect
	secure *tls.Config // nil without TLS
}

// TestStorm logs its times, and judges only the counts.
func TestStorm(t *testing.T) {
	users := *stormClients / clientsPerUser
	t.Run("tokens", func(t *testing.T) {
		p := startProvider(t)
		start(t, p.source("idp")).storm("mqtt", users, func(user string) stormClient {
			return stormClient{Connect: paho.Connect{Username: user, Password: []byte(p.token(user, time.Hour, "read:*/*"))}}
		})
	})
	t.Run("directory", func(t *testing.T) {
		b := start(t, startDirectory(t, users).source(writeFile(t, "password", "broker's")))
		b.storm("mqtt", users, func(user string) stormClient {
			return stormClient{Connect: paho.Connect{Username: user, Password: []byte("right")}}
		})
		if lookups := b.total("turnstone_login_source_lookups_total"); lookups != users*b.Nodes() {
			t.Errorf("%d nodes have asked %d times about %d users", b.Nodes(), lookups, users)
		}
	})
	t.Run("certificates", func(t *testing.T) {
		a := newAuthority(t)
		startWithCertificates(t, a).storm("mqtts", users, func(user string) stormClient { return stormClient{secure: a.workload("shop", user)} })
	})
}

// storm connects the clients of some users at once, each user to every node, and keeps them connected until all have their answer.
func (b broker) storm(scheme string, users int, clientOf func(user string) stormClient) {
	addresses, begin := b.NodeAddresses(scheme), make(chan struct{})
	sockets := make([]net.Conn, users*clientsPerUser)
	var clients sync.WaitGroup
	var admitted atomic.Int64
	for user := range users {
		c := clientOf(fmt.Sprint("u", user))
		for i := user * clientsPerUser; i < (user+1)*clientsPerUser; i++ {
			clients.Go(func() { // ends with its login
				<-begin
				var code byte
				if sockets[i], code = c.connect(b.Context(), addresses[i%len(addresses)]); code == success {
					admitted.Add(1)
				}
			})
		}
	}
	bystander, _ := b.connect(&paho.Connect{CleanStart: true, Username: "root", Password: []byte("secret")})
	rounds := 0
	before := b.slowRoundTrip(bystander, func() bool { rounds++; return rounds > 200 })

	began, ended := time.Now(), make(chan struct{})
	close(begin)
	go func() { // ends with the clients
		clients.Wait()
		close(ended)
	}()
	during := b.slowRoundTrip(bystander, func() bool {
		select {
		case <-ended:
			return true
		default:
			return false
		}
	})
	b.Logf("%d clients in %v; the bystander's p99 is %v before and %v meanwhile", admitted.Load(), time.Since(began), before, during)
	if int(admitted.Load()) != len(sockets) {
		b.Errorf("%d of %d clients were admitted", admitted.Load(), len(sockets))
	}
	for _, s := range sockets {
		if s != nil {
			s.Close() //nolint:errcheck // the broker may have closed it
		}
	}
}

func (c stormClient) connect(ctx context.Context, address string) (net.Conn, byte) {
	socket, err := net.DialTimeout("tcp", address, process.WaitTimeout)
	if err != nil {
		return nil, 0xff
	}
	if c.CleanStart = true; c.secure != nil {
		socket = tls.Client(socket, c.secure)
	}
	_, code := connectOver(ctx, socket, &c.Connect)
	return socket, code
}

// slowRoundTrip publishes a message every 2 ms until it is done, and returns the 99th percentile of the waits for their acknowledgements.
func (b broker) slowRoundTrip(d *device, done func() bool) time.Duration {
	var waits []time.Duration
	tick := time.NewTicker(2 * time.Millisecond)
	defer tick.Stop()
	for ; len(waits) == 0 || !done(); <-tick.C {
		sent := time.Now()
		_, err := d.Publish(b.Soon(), &paho.Publish{Topic: "bystander", QoS: 1})
		check(b.T, err)
		waits = append(waits, time.Since(sent))
	}
	slices.Sort(waits)
	return waits[len(waits)*99/100]
}
