package login_test

import (
	"errors"
	"net/http"
	"net/http/cookiejar"
	"strings"
	"testing"
	"time"

	"github.com/Azure/go-amqp"
	"github.com/eclipse/paho.golang/paho"
	amqp091 "github.com/rabbitmq/amqp091-go"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/test/kit/process"
)

const banned = 0x8a

// adminAs returns a client of the admin API.
func (b broker) adminAs(user, password string) *client.Client {
	c := process.Must(client.New(client.Options{URL: "http://" + b.Address("http"), User: user, Password: password}))
	b.Cleanup(c.Close)
	return c
}

func (b broker) dialPlain10(user, password string) (*amqp.Conn, error) {
	return amqp.Dial(b.Soon(), "amqp://"+b.Address("amqp"), &amqp.ConnOptions{SASLType: amqp.SASLTypePlain(user, password)})
}

func statusOf(r *http.Response, err error) int {
	defer process.Must(r, err).Body.Close()
	return r.StatusCode
}

func TestBanInEveryProtocol(t *testing.T) {
	p := startProvider(t)
	b := start(t, p.source("idp"))
	root, token := b.adminAs("root", "secret"), p.token("ann", time.Hour, "read:*/*", "tag:administrator")
	bystander, _ := b.connect(&paho.Connect{CleanStart: true, Username: "root", Password: []byte("secret")})
	device, _ := b.connect(&paho.Connect{CleanStart: true, Password: []byte(token)})
	closed := process.Must(b.dial091("", token)).NotifyClose(make(chan *amqp091.Error, 1))
	link := process.Must(b.dialPlain10("", token))
	browser, page := &http.Client{Jar: process.Must(cookiejar.New(nil))}, "http://"+b.NodeAddresses("http")[0]+"/v1/login"
	statusOf(browser.Post(page, "application/json", strings.NewReader(`{"password": "`+token+`"}`)))

	ann := object.BanSpec{BanTarget: object.BanTarget{User: "ann"}, Reason: "confidential"}
	if err := b.adminAs("ann", token).Ban(b.Soon(), ann); err == nil || !strings.Contains(err.Error(), "lock you out") {
		t.Errorf("an external administrator bans itself: %v", err)
	}
	check(t, root.Ban(b.Soon(), ann))

	b.expectLogin("", token, banned)
	if _, code := b.connect(&paho.Connect{CleanStart: true, Properties: &paho.ConnectProperties{AuthMethod: "OAUTHBEARER", AuthData: oauthBearer(token)}}); code != banned {
		t.Errorf("OAUTHBEARER ends with %#x", code)
	}
	_, err091 := b.dial091("", token)
	if _, err := b.dialPlain10("", token); err == nil || err091 == nil {
		t.Errorf("logins of AMQP: %v and %v", err091, err)
	}
	if status, body := b.request(http.MethodGet, "/v1/status", bearer(token), ""); status != http.StatusForbidden || strings.Contains(body, ann.Reason) {
		t.Errorf("the admin API: %d %s", status, body)
	}
	if status := statusOf(browser.Get(page)); status != http.StatusForbidden {
		t.Errorf("an earlier cookie: %d", status)
	}

	if code := process.Receive(t, "DISCONNECT", device.disconnects); code != notAuthorized {
		t.Errorf("DISCONNECT has %#x", code)
	}
	if err := process.Receive(t, "connection.close", closed); err.Code != amqp091.ConnectionForced || !strings.Contains(err.Reason, "banned") {
		t.Errorf("AMQP 0-9-1 ends with %v", err)
	}
	process.Patience.Until(t, "AMQP 1.0 ends", func() bool { return link.Err() != nil })
	if err, ok := errors.AsType[*amqp.ConnError](link.Err()); !ok || err.RemoteErr == nil || err.RemoteErr.Condition != amqp.ErrCondUnauthorizedAccess {
		t.Errorf("AMQP 1.0 ends with %v", link.Err())
	}
	check(t, b.subscribe(bystander, "t"))

	everyone := object.BanTarget{Network: "127.0.0.0/8"}
	check(t, root.Ban(b.Soon(), object.BanSpec{BanTarget: everyone}))
	b.Restart()
	b.expectLogin("root", "secret", banned)
	check(t, b.adminAs("root", "secret").Unban(b.Soon(), everyone))
	b.expectLogin("root", "secret", success)
	if n := b.total("turnstone_bans"); n != 1 {
		t.Errorf("%d bans are left", n)
	}
}

func TestFlappingBansOnlyItsClient(t *testing.T) {
	b := start(t, "  - {name: open, anonymous: {}}\n  flapping: {maxDisconnects: 2}")
	root := b.adminAs("root", "secret")
	bans := func() []object.BanSpec { return process.Must(root.Bans(b.Soon())) }
	for range 4 * b.Nodes() { // each connection is taken over
		b.connect(&paho.Connect{CleanStart: true, ClientID: "victim"})
	}
	process.Patience.Until(t, "the client is banned", func() bool {
		d, code := b.connect(&paho.Connect{CleanStart: true, ClientID: "pump"})
		if code == success {
			d.Disconnect(&paho.Disconnect{}) //nolint:errcheck // the ban may have come first
		}
		return code == banned
	})
	process.Patience.Until(t, "the ban is listed", func() bool { return len(bans()) > 0 }) // one node may refuse the client before another has the ban
	all := bans()
	if len(all) != 1 || all[0].Name() != "client=pump,user=anonymous,network=127.0.0.1/32" || !all[0].Automatic {
		t.Fatalf("the bans are %+v", all)
	}
	if _, code := b.connect(&paho.Connect{CleanStart: true, ClientID: "pump", Username: "root", Password: []byte("secret")}); code != success {
		t.Errorf("another user with that client id gets %#x", code)
	}
	process.Patience.Until(t, "the ban is shortened", func() bool { // a slow request would bring an expiry in the past
		all[0].Expires = time.Now().Add(3 * time.Second) // it outlasts the requests of other nodes for this ban
		return root.Ban(b.Soon(), all[0]) == nil
	})
	process.Patience.Until(t, "the ban is deleted", func() bool { return len(bans()) == 0 })
}

func TestOnlyManualBansCloseConnections(t *testing.T) {
	p := startProvider(t)
	b := start(t, p.source("idp")+"\n    userPrefix: idp-")
	root, token := b.adminAs("root", "secret"), p.token("ann", time.Hour, "read:*/*")
	pump, _ := b.connect(&paho.Connect{CleanStart: true, ClientID: "pump", Properties: &paho.ConnectProperties{AuthMethod: "OAUTHBEARER", AuthData: oauthBearer(token)}})
	b.request(http.MethodPost, "/v1/apply", asRoot,
		`{"changes": [{"kind": "Ban", "spec": {"clientID": "pump", "user": "idp-ann", "automatic": true, "expires": "2100-01-01T00:00:00Z"}}]}`)
	if _, code := b.connect(&paho.Connect{CleanStart: true, ClientID: "pump", Password: []byte(token)}); code != banned {
		t.Fatalf("a new connection gets %#x", code)
	}
	for _, user := range []string{"idp-ann", "sent"} { // the second check of the connections begins when the first has ended
		d, _ := b.connect(&paho.Connect{CleanStart: true, ClientID: user, Username: "sent", Password: []byte(token)})
		check(t, root.Ban(b.Soon(), object.BanSpec{BanTarget: object.BanTarget{ClientID: user, User: user}}))
		process.Receive(t, "DISCONNECT after a ban of "+user, d.disconnects)
		check(t, b.subscribe(pump, "t"))
	}
	const reauthenticate = 0x19
	renewal := &paho.Auth{ReasonCode: reauthenticate, Properties: &paho.AuthProperties{AuthMethod: "OAUTHBEARER", AuthData: oauthBearer(token)}}
	if answer, err := pump.Authenticate(b.Soon(), renewal); err != nil || !answer.Success {
		t.Errorf("the renewal ends with %+v and %v", answer, err)
	}
	check(t, b.subscribe(pump, "t"))
}
