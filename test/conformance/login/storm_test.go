package login_test

import (
	"crypto/tls"
	"errors"
	"flag"
	"fmt"
	"net"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/eclipse/paho.mqtt.golang/packets"

	"github.com/turnstone-mq/turnstone/test/conformance/process"
)

var stormClients = flag.Int("login.clients", 200, "how many clients connect at once in TestStorm")

// clientsPerUser share a name and a password.
const clientsPerUser = 10

// A stormClient is one of many clients that connect at once. It shares the brokers' processors, so it sends only CONNECT.
type stormClient struct {
	user, password string
	secure         *tls.Config // nil without TLS
}

// TestStorm logs its times, and judges only the counts.
func TestStorm(t *testing.T) {
	users := *stormClients / clientsPerUser
	withPassword := func(user string) stormClient { return stormClient{user: user, password: "right"} }
	t.Run("tokens", func(t *testing.T) {
		p := startProvider(t)
		start(t, p.source("idp")).storm("mqtt", users, func(user string) stormClient {
			return stormClient{user: user, password: p.token(user, time.Hour, "read:*/*")}
		})
	})
	t.Run("directory", func(t *testing.T) {
		b := start(t, startDirectory(t, users).source(writeFile(t, "password", "broker's")))
		b.storm("mqtt", users, withPassword)
		b.expectTotal("turnstone_login_source_lookups_total", users*b.Nodes())
	})
	t.Run("service", func(t *testing.T) {
		b := start(t, startWebService(t).source(60))
		b.storm("mqtt", users, withPassword)
		b.expectTotal("turnstone_login_source_lookups_total", users*clientsPerUser) // the questions have the client id
		b.expectTotal("turnstone_login_source_right_lookups_total", users*clientsPerUser)
	})
	t.Run("certificates", func(t *testing.T) {
		a := newAuthority(t)
		startWithCertificates(t, a).storm("mqtts", users, func(user string) stormClient { return stormClient{secure: a.workload("shop", user)} })
	})
}

func (b broker) expectTotal(metric string, want int) {
	b.Helper()
	if got := b.total(metric); got != want {
		b.Errorf("%s is %d, want %d", metric, got, want)
	}
}

// storm connects the clients of some users at once, each user to every node, and keeps them connected until all have their answer.
func (b broker) storm(scheme string, users int, clientOf func(user string) stormClient) {
	addresses, begin := b.NodeAddresses(scheme), make(chan struct{})
	sockets, errs := make([]net.Conn, users*clientsPerUser), make([]error, users*clientsPerUser)
	var clients sync.WaitGroup
	for user := range users {
		c := clientOf(fmt.Sprint("u", user))
		for i := user * clientsPerUser; i < (user+1)*clientsPerUser; i++ {
			clients.Go(func() { // ends with its login
				<-begin
				if sockets[i], errs[i] = net.DialTimeout("tcp", addresses[i%len(addresses)], process.WaitTimeout); errs[i] == nil {
					errs[i] = c.logIn(sockets[i], fmt.Sprint("c", i))
				}
			})
		}
	}
	idle, endBystander := b.startBystander()
	began := time.Now()
	close(begin)
	clients.Wait()
	b.Logf("%d clients in %v; the bystander's p99 is %v before and %v meanwhile", len(sockets), time.Since(began), idle, endBystander())

	failures := make(map[string]int)
	for i, err := range errs {
		if err != nil {
			failures[err.Error()[strings.LastIndex(err.Error(), ":")+1:]]++ // without the ports
		}
		if sockets[i] != nil {
			sockets[i].Close() //nolint:errcheck // the broker may have closed it
		}
	}
	if len(failures) > 0 {
		b.Errorf("clients were not admitted: %v", failures)
	}
}

func (c stormClient) logIn(socket net.Conn, id string) error {
	if c.secure != nil {
		socket = tls.Client(socket, c.secure)
	}
	connect := packets.ConnectPacket{
		FixedHeader: packets.FixedHeader{MessageType: packets.Connect}, ProtocolName: "MQTT", ProtocolVersion: 4, CleanSession: true,
		ClientIdentifier: id, Username: c.user, UsernameFlag: c.user != "", Password: []byte(c.password), PasswordFlag: c.password != "",
	}
	if err := errors.Join(socket.SetDeadline(time.Now().Add(process.WaitTimeout)), connect.Write(socket)); err != nil {
		return err
	}
	ack, err := packets.ReadPacket(socket)
	if err != nil {
		return err
	}
	return packets.ConnErrors[ack.(*packets.ConnackPacket).ReturnCode]
}
