package login_test

import (
	"bufio"
	"crypto/tls"
	"flag"
	"fmt"
	"net"
	"runtime/debug"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/eclipse/paho.mqtt.golang/packets"

	"github.com/turnstone-mq/turnstone/test/kit/process"
)

var stormClients = flag.Int("login.clients", 200, "how many clients connect at once in TestStorm")

// clientsPerUser share a name and a password.
const clientsPerUser = 10

// A stormClient is one of many clients that connect at once. It shares the brokers' processors, so it sends only CONNECT.
type stormClient struct {
	user, password string
	certificate    *tls.Certificate // nil without TLS
}

// TestStorm logs its times, and judges only the counts.
func TestStorm(t *testing.T) {
	const asUsual = "--log-level=info" // the debug log has lines for each connection
	users := *stormClients / clientsPerUser
	withPassword := func(user string) stormClient { return stormClient{user: user, password: "right"} }
	t.Run("tokens", func(t *testing.T) {
		p := startProvider(t)
		start(t, p.source("idp"), asUsual).storm("mqtt", users, func(user string) stormClient {
			return stormClient{user: user, password: p.token(user, time.Hour, "read:*/*")}
		})
	})
	t.Run("directory", func(t *testing.T) {
		b := start(t, startDirectory(t, users).source(writeFile(t, "password", "broker's")), asUsual)
		b.storm("mqtt", users, withPassword)
		b.expectTotal("turnstone_login_source_lookups_total", users*b.Nodes())
	})
	t.Run("service", func(t *testing.T) {
		b := start(t, startWebService(t).source(60), asUsual)
		b.storm("mqtt", users, withPassword)
		b.expectTotal("turnstone_login_source_lookups_total", users*clientsPerUser) // the questions have the client id
		b.expectTotal("turnstone_login_source_right_lookups_total", users*clientsPerUser)
	})
	t.Run("certificates", func(t *testing.T) {
		a := newAuthority(t)
		startWithCertificates(t, a, asUsual).storm("mqtts", users, func(user string) stormClient {
			return stormClient{certificate: &a.workload("shop", user).Certificates[0]}
		})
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
	addresses := b.NodeAddresses(scheme)
	sockets, errs := make([]heldSocket, users*clientsPerUser), make([]error, users*clientsPerUser)
	nodes := make([]stormNode, len(addresses))
	for i := range nodes {
		nodes[i].address, nodes[i].begin = addresses[i], make(chan struct{})
	}
	for user := range users {
		c := clientOf(fmt.Sprint("u", user))
		for i := user * clientsPerUser; i < (user+1)*clientsPerUser; i++ {
			node := &nodes[i%len(nodes)]
			sockets[i].node = node
			node.prepared.Add(1)
			node.clients.Go(func() { errs[i] = c.logIn(&sockets[i], fmt.Sprint("c", i)) }) // ends with its login
		}
	}
	for i := range nodes {
		nodes[i].prepared.Wait()
	}
	defer debug.SetGCPercent(debug.SetGCPercent(-1)) // of the clients
	idle, endBystander := b.startBystander(max(200, users))
	began := time.Now()
	for i := range nodes {
		close(nodes[i].begin)
	}
	for i := range nodes {
		nodes[i].clients.Wait()
	}
	b.Logf("%d clients in %v; the bystander's p99 is %v before and %v meanwhile", len(sockets), time.Since(began), idle, endBystander())

	failures := make(map[string]int)
	for i, err := range errs {
		if err != nil {
			failures[err.Error()[strings.LastIndex(err.Error(), ":")+1:]]++ // without the ports
		}
		if sockets[i].Conn != nil {
			sockets[i].Close() //nolint:errcheck // the broker may have closed it
		}
	}
	if len(failures) > 0 {
		b.Errorf("clients were not admitted: %v", failures)
	}
}

func (c stormClient) logIn(socket net.Conn, id string) (err error) {
	if c.certificate != nil {
		if socket, err = shakeHands(socket, c.certificate); err != nil {
			return err
		}
	}
	connect := packets.ConnectPacket{
		FixedHeader: packets.FixedHeader{MessageType: packets.Connect}, ProtocolName: "MQTT", ProtocolVersion: 4, CleanSession: true,
		ClientIdentifier: id, Username: c.user, UsernameFlag: c.user != "", Password: []byte(c.password), PasswordFlag: c.password != "",
	}
	if err := connect.Write(socket); err != nil {
		return err
	}
	ack, err := packets.ReadPacket(socket)
	if err != nil {
		return err
	}
	return packets.ConnErrors[ack.(*packets.ConnackPacket).ReturnCode]
}

// A stormNode is a node with its part of the clients.
type stormNode struct {
	address           string
	begin             chan struct{}
	prepared, clients sync.WaitGroup
}

// A heldSocket connects at its first Write, when the storm has begun. Its client has prepared its first bytes before that.
type heldSocket struct {
	net.Conn
	node   *stormNode
	reader *bufio.Reader
}

func (s *heldSocket) Read(p []byte) (int, error) { return s.reader.Read(p) }

func (s *heldSocket) Write(p []byte) (n int, err error) {
	if s.Conn == nil {
		s.node.prepared.Done()
		<-s.node.begin
		dialer := net.Dialer{Timeout: process.WaitTimeout, KeepAlive: -1}
		if s.Conn, err = dialer.Dial("tcp", s.node.address); err != nil {
			return 0, err
		}
		s.reader = bufio.NewReaderSize(s.Conn, 2<<10)
		if err := s.SetDeadline(time.Now().Add(process.WaitTimeout)); err != nil {
			return 0, err
		}
	}
	return s.Conn.Write(p)
}
