package mqtt

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/config"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// A login takes a client from CONNECT to CONNACK. The connection keeps a login if the client has named an authentication method, and so
// may authenticate again. The reader owns it.
type login struct {
	conn     *connection
	method   string // of CONNECT; empty when it named none
	exchange *auth.Exchange
	until    time.Duration // when the client must be done, from the start of the connection
}

// authenticate authenticates the client, in an exchange if it names a method, and completes the answer.
func (l *login) authenticate(ctx context.Context, p *packet.Connect, ack *packet.Connack) (err error) {
	named := l.conn.login
	if named == nil || named.method == "" {
		l.conn.Access, err = l.conn.Authenticate(ctx, l.credentials(p))
		return err
	}
	out, err := named.identifyInSteps(ctx, p)
	if err != nil {
		return notAuthorized(err)
	}
	ack.Properties = named.appendAuthentication(ack.Properties, out)
	return nil
}

// identifyInSteps continues until the client is authenticated, with the method of CONNECT. Until then the client may send
// AUTH and DISCONNECT. [MQTT5-3.1.2-30], [MQTT5-4.12.0-4]
func (l *login) identifyInSteps(ctx context.Context, p *packet.Connect) (out []byte, err error) {
	if l.exchange, err = l.conn.endpoint.Hub.Authority().Begin(l.method, l.naming(p)); err != nil {
		l.conn.AuditRefusedLogin(l.credentials(p), err)
		return nil, err
	}
	defer func() { l.exchange = nil }()
	data := authenticationData(p.Properties)
	for {
		if out, l.conn.Access, err = l.conn.Step(ctx, l.exchange, data); err != nil || l.conn.Access != nil {
			return out, err
		}
		if err := l.challenge(packet.ContinueAuthentication, out); err != nil {
			return nil, err
		}
		if data, err = l.awaitAuth(); err != nil {
			return nil, err
		}
	}
}

// awaitAuth waits for the client's next message before CONNACK. The deadline of CONNECT holds on.
func (l *login) awaitAuth() ([]byte, error) {
	frame, err := l.await(l.conn.Config.Limits.PreAuthPacketBytes, func(first []byte) error {
		if t := packet.TypeOf(first); t != packet.TypeAuth && t != packet.TypeDisconnect {
			return protocolError(t.String() + " before the client is authenticated")
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	if packet.TypeOf(frame) == packet.TypeDisconnect {
		return nil, cmp.Or(new(packet.Disconnect).Decode(frame, l.conn.version), errEnd)
	}
	p, err := l.decodeAuth(frame)
	if err != nil {
		return nil, err
	}
	if p.Reason != packet.ContinueAuthentication { // [MQTT5-4.12.0-3]
		return nil, protocolError("AUTH does not continue the authentication")
	}
	return authenticationData(p.Properties), nil
}

// decodeAuth reads an AUTH, which must name the method of CONNECT. [MQTT5-4.12.0-5], [MQTT5-4.12.1-1]
func (l *login) decodeAuth(frame []byte) (p packet.Auth, err error) {
	if err := p.Decode(frame, l.conn.version); err != nil {
		return p, err
	}
	method, ok := p.Properties.Get(packet.AuthMethod)
	switch {
	case l.method == "":
		return p, protocolError("AUTH without an authentication method in CONNECT") // [MQTT5-4.12.0-7]
	case !ok:
		return p, protocolError("AUTH without an authentication method") // MQTT 5 §3.15.2.2.2
	case string(method.Bytes) != l.method:
		return p, protocolError("AUTH with another authentication method than CONNECT")
	}
	return p, nil
}

// authenticationData returns the authentication data of a packet; nil if it has none.
func authenticationData(p packet.Properties) []byte {
	v, _ := p.Get(packet.AuthData)
	return bytes.Clone(v.Bytes)
}

// appendAuthentication adds the method, as every AUTH and CONNACK of an exchange has it, and data. [MQTT5-4.12.0-5]
func (l *login) appendAuthentication(p packet.Properties, data []byte) packet.Properties {
	p = p.AppendText(packet.AuthMethod, l.method)
	if len(data) > 0 {
		p = p.AppendText(packet.AuthData, string(data))
	}
	return p
}

// challenge sends an AUTH, to a client that named a method. [MQTT5-4.12.0-2], [MQTT5-4.12.0-6], [MQTT5-3.15.2-1]
func (l *login) challenge(reason packet.ReasonCode, data []byte) error {
	p := l.conn.fitting(l.appendAuthentication(nil, data), 0)
	if p == nil {
		return &refusal{packet.PacketTooLarge, errors.New("AUTH would be larger than the client takes")}
	}
	l.conn.send((&packet.Auth{Reason: reason, Properties: p}).Append)
	return nil
}

// handleAuth lets a client authenticate itself again, while its other packets are handled with its earlier access.
// [MQTT5-4.12.1-1]
func (l *login) handleAuth(frame []byte) error {
	if len(frame) > l.conn.Config.Limits.PreAuthPacketBytes {
		return &packet.Error{Code: packet.PacketTooLarge, Text: fmt.Sprintf("AUTH of %d bytes is more than %d", len(frame), l.conn.Config.Limits.PreAuthPacketBytes)}
	}
	p, err := l.decodeAuth(frame)
	if err != nil {
		return err
	}
	switch {
	case p.Reason == packet.Reauthenticate && l.exchange == nil:
		if l.exchange, err = l.conn.endpoint.Hub.Authority().Begin(l.method, l.sameNaming); err != nil {
			return notAuthorized(err)
		}
		l.until = time.Since(l.conn.Since()) + l.conn.Config.Limits.ConnectTimeout()
	case p.Reason == packet.ContinueAuthentication && l.exchange != nil: // [MQTT5-4.12.0-3]
	default:
		return protocolError(fmt.Sprintf("AUTH with reason 0x%02x is not expected now", byte(p.Reason)))
	}
	l.conn.submit()                                                          // a wrong password is answered late, and barriers wait for the retained messages of the batch
	return notAuthorized(l.reauthenticate(authenticationData(p.Properties))) // [MQTT5-4.12.1-2]
}

// reauthenticate takes the next message of an exchange, which has to prove that the client is the same user.
func (l *login) reauthenticate(data []byte) error {
	ctx, cancel := context.WithDeadline(context.Background(), l.conn.Since().Add(l.until))
	defer cancel()
	if ctx.Err() != nil {
		return errors.New("authentication took too long")
	}
	out, access, err := l.conn.Step(ctx, l.exchange, data)
	switch {
	case err != nil:
		return err
	case access == nil:
		return l.challenge(packet.ContinueAuthentication, out)
	case !access.Same(l.conn.Access):
		l.conn.AuditRefusedLogin(l.exchange.Named(), auth.ErrOtherUser)
		return errors.New("client authenticated as another user")
	}
	if err := l.renew(ctx, access); err != nil {
		return err
	}
	l.exchange = nil
	return l.challenge(packet.Success, out)
}

// renew gives the connection, its session and its will the terms of a later login.
func (l *login) renew(ctx context.Context, later *auth.Access) error {
	c := l.conn
	if later.LoginSource() == "" {
		return nil
	}
	err := c.confirmRenewal(later)
	if err == nil {
		err = c.Renew(later)
	}
	if err != nil {
		c.AuditRefusedLogin(l.exchange.Named(), err)
		return err
	}
	ctx = context.WithoutCancel(ctx) // the owner in the log must be known
	err = c.session.Renew(ctx)
	if err == nil && c.kept != nil {
		err = c.kept.Renew(ctx, c.Access)
	}
	if err != nil {
		return &refusal{packet.ServerUnavailable, fmt.Errorf("store the renewed login: %w", err)}
	}
	return nil
}

// notAuthorized gives the error of an exchange the reason code NotAuthorized, unless it has a better one:
// BadUserNameOrPassword would not fit, since an exchange may have neither.
func notAuthorized(err error) error {
	switch {
	case err == nil, errors.As(err, new(*refusal)), errors.As(err, new(*packet.Error)), errors.Is(err, errEnd), gone(err),
		errors.Is(err, auth.ErrClientID), errors.Is(err, auth.ErrBanned):
		return err
	case errors.Is(err, auth.ErrMechanism):
		return &refusal{packet.BadAuthenticationMethod, err} // [MQTT5-4.12.0-1]
	case errors.Is(err, context.DeadlineExceeded), errors.Is(err, auth.ErrBusy): // the broker could not verify a password
		return &refusal{packet.ServerBusy, err}
	}
	return &refusal{packet.NotAuthorized, err}
}

// naming returns how a name in an exchange is read: user or vhost:user, as in the user name of CONNECT. When CONNECT has a
// user name too, the two must not contradict one another.
func (l *login) naming(p *packet.Connect) auth.Naming {
	said, hasName := string(p.Username), p.Username != nil
	return func(name string) (auth.Credentials, error) {
		vhost, user, placed := splitUser(name)
		if hasName {
			v, u, also := splitUser(said)
			if name == "" { // a token needs none
				user = u
			}
			if u != user || also && placed && v != vhost {
				return auth.Credentials{}, &auth.Failure{Err: auth.ErrCredentials, Why: "the user name of CONNECT is another than that of the exchange"}
			}
			if also {
				vhost = v
			}
		}
		return l.named(vhost, user), nil
	}
}

// sameNaming is naming for an authenticated client: it stays in its virtual host unless it names one.
func (l *login) sameNaming(name string) (auth.Credentials, error) {
	vhost, user, placed := splitUser(name)
	if !placed {
		vhost = l.conn.Access.VirtualHost()
	}
	c := l.named(vhost, user)
	c.Connected = true
	return c, nil
}

func (l *login) named(vhost, user string) auth.Credentials {
	c := l.conn.Credentials()
	c.User, c.VirtualHost, c.ClientID, c.Certificate = user, vhost, l.conn.clientID, l.conn.Certificate()
	return c
}

// defaultVirtualHost is that of user names without one.
const defaultVirtualHost = "/"

// splitUser reads a user name, which can name a virtual host: vhost:user.
func splitUser(name string) (vhost, user string, placed bool) {
	name = auth.UnescapeName(name)
	if at := strings.LastIndexByte(name, ':'); at >= 0 {
		return name[:at], name[at+1:], true
	}
	return defaultVirtualHost, name, false
}

// credentials returns the credentials in CONNECT and the client's certificate.
func (l *login) credentials(p *packet.Connect) auth.Credentials {
	vhost, user, placed := splitUser(string(p.Username))
	if h := l.conn.endpoint.Hub; placed && (h.Config().Auth.UnknownUsers == config.UnknownUsersAnonymous || h.Authority().HasUser(string(p.Username))) {
		if _, err := h.VirtualHost(vhost); err != nil { // the colon belongs to the name, as in a MAC address
			vhost, user = defaultVirtualHost, string(p.Username)
		}
	}
	cr := l.named(vhost, user)
	cr.Password, cr.Anonymous = string(p.Password), user == "" && len(p.Password) == 0
	if l.conn.endpoint.Hub.Authority().OverridesPassword(cr.Certificate) {
		cr.Password = ""
	}
	if cr.Certificate != nil && cr.Password == "" && user != "" && user != l.conn.endpoint.Hub.Authority().CertificateUser(cr.Certificate) {
		// The certificate identifies the client. The SDKs of AWS put their own name and version here.
		cr.User, cr.VirtualHost = "", defaultVirtualHost
	}
	return cr
}
