package mqtt

import (
	"bytes"
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/hub"
	"github.com/turnstone-mq/turnstone/broker/internal/model/events"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/budget"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/endpoint"
	"github.com/turnstone-mq/turnstone/broker/mqtt/packet"
)

// accept reads CONNECT and responds to it. When it returns nil, the connection is live.
func (l *login) accept() error {
	p := new(packet.Connect)
	if err := l.readConnect(p); err != nil {
		return err
	}
	ctx, cancel := context.WithDeadline(context.Background(), l.conn.Since().Add(l.conn.Config.Limits.ConnectTimeout()))
	defer cancel()
	ack := packet.Connack{}
	err := l.connect(ctx, p, &ack)
	switch {
	case err != nil && !errors.Is(l.conn.End.Cause(), errTakenOver):
		return l.refuse(p.Version, err)
	case l.conn.End.Begun():
		return l.conn.End.Cause()
	}
	l.conn.endpoint.stats.Connects.Add(1)
	l.conn.emitConnected(events.Connected{
		CleanStart: p.CleanStart, SessionPresent: ack.SessionPresent, SessionExpirySeconds: l.conn.expiry, KeepAliveSeconds: p.KeepAlive,
	})
	l.conn.Out.Cork()
	l.conn.send(ack.Append) // [MQTT-3.1.4-4], [MQTT-3.2.2-1 to 3], [MQTT5-3.2.0-2]
	l.conn.Open(silenceOf(l.conn.keepAlive), 0)
	if l.conn.Access.Revoked() { // while the connection was not live, and the tick skipped it
		l.conn.Out.Uncork()
		return endpoint.ErrRevoked
	}
	l.conn.watchSubscriptions()
	subscriber{l.conn}.autoSubscribe() // in force before the client reads CONNACK
	l.conn.session.Resume()
	l.conn.queues.resume()
	l.conn.Out.Uncork()
	return nil
}

// readConnect waits for the first packet, which is CONNECT. [MQTT-3.1.0-1]
func (l *login) readConnect(p *packet.Connect) error {
	frame, err := l.await(l.conn.Config.Limits.PacketBytes, func(first []byte) error {
		if other := endpoint.Foreign(first); other != "" {
			return protocolError("client speaks " + other + ", and this listener plain MQTT")
		}
		if packet.TypeOf(first) != packet.TypeConnect {
			return protocolError("first packet is not CONNECT")
		}
		return nil
	})
	if err != nil {
		return l.refuseUnread(err)
	}
	if err := p.Decode(frame, 0); err != nil {
		return l.refuseMalformed(p.Version, err)
	}
	if _, ok := p.Properties.Get(packet.AuthMethod); ok { // more is read before CONNECT is done with
		return p.Decode(bytes.Clone(frame), 0)
	}
	return nil
}

// refuseUnread responds to a CONNECT that is larger than the broker takes, if the received part includes its version.
func (l *login) refuseUnread(err error) error {
	v := packet.ConnectVersion(l.conn.In.Unread())
	switch {
	case v == 0:
		return err
	case errors.Is(err, budget.ErrExhausted):
		return l.refuse(v, &refusal{packet.ServerBusy, err})
	}
	return l.refuseMalformed(v, err)
}

// await reads the next packet, of up to limit bytes, of a peer that is not authenticated. It calls fits with the received part
// after each read. The packet is valid until the next read.
func (l *login) await(limit int, fits func(first []byte) error) ([]byte, error) {
	for {
		if rest := l.conn.In.Unread(); len(rest) > 0 {
			if err := fits(rest); err != nil {
				return nil, err
			}
		}
		if frame, err := l.conn.next(limit); frame != nil || err != nil {
			return frame, err
		}
		if err := l.conn.Fill(); err != nil {
			return nil, err
		}
	}
}

// refusal is a CONNECT that is answered with an error.
type refusal struct {
	reason packet.ReasonCode
	err    error
}

func (r *refusal) Error() string { return r.err.Error() }
func (r *refusal) Unwrap() error { return r.err }

// refuseMalformed responds to a CONNECT that cannot be read: one of an unknown version in the oldest form that has a code
// for that, one of version 5 with the reason. Others are not answered. [MQTT-3.1.4-1], [MQTT5-3.1.4-1]
func (l *login) refuseMalformed(v packet.Version, err error) error {
	e, ok := errors.AsType[*packet.Error](err)
	switch {
	case !ok:
		return err
	case e.Code == packet.UnsupportedVersion: // [MQTT-3.1.2-2]
		if v > packet.V5 && v < 0x80 { // bridges, which set the highest bit, are older
			v = packet.V5
		} else {
			v = packet.V311
		}
	case v != packet.V5:
		return err
	}
	return l.refuse(v, &refusal{e.Code, err})
}

// refused is the end of a connection whose login was refused. The reason is logged before the client gets it, since another
// end of the connection meanwhile, such as a shutdown, would replace it.
type refused struct{ error }

func (r refused) Unwrap() error { return r.error }

// refuse sends CONNACK with an error, after which the connection ends and nothing more is read, unless the client ended it.
// [MQTT-3.2.2-5], [MQTT-3.1.4-5], [MQTT5-4.13.2-1]
func (l *login) refuse(v packet.Version, err error) error {
	if errors.Is(err, errEnd) || gone(err) || errors.As(err, new(*net.OpError)) {
		return err
	}
	l.conn.endpoint.stats.Refused.Add(1)
	l.conn.version = v
	if !errors.Is(err, errMoved) && !errors.Is(err, endpoint.ErrUnavailable) && !errors.As(err, new(*packet.Error)) {
		l.conn.log(slog.LevelWarn, "login refused", err)
		err = refused{err}
	}
	ack := packet.Connack{}
	ack.Reason, ack.Properties = l.conn.closingReason(packet.TypeConnack, err)
	if ack.Reason == packet.UnsupportedVersion { // such a client may not understand properties
		ack.Properties = nil
	}
	l.conn.send(ack.Append)
	return fmt.Errorf("refuse CONNECT: %w", err)
}

// connect authenticates the client and attaches it to its session, and fills in the answer.
func (l *login) connect(ctx context.Context, p *packet.Connect, ack *packet.Connack) (err error) {
	l.conn.version, l.conn.bridge, l.conn.hadWill = p.Version, p.Bridge, p.Will != nil
	if l.conn.endpoint.Hub.Configuration().MQTT.ServerMoved {
		return errMoved
	}
	if err := l.negotiate(p, ack); err != nil {
		return err
	}
	if err := l.conn.Admit(); err != nil {
		return err
	}
	if err := l.authenticate(ctx, p, ack); err != nil { // [MQTT5-3.1.4-2]
		return err
	}
	l.adoptClientID(p, ack)
	err = l.conn.Enter(l.conn.Access, connectBytes(p))
	if errcode.CodeOf(err) == errcode.TooFast {
		return &refusal{packet.ConnectionRateExceeded, err}
	}
	if err != nil {
		return err
	}
	if err := l.conn.acceptWill(p.Will); err != nil {
		return err
	}
	loggedWill, err := l.conn.loggedWill()
	if err == nil && !p.CleanStart {
		err = l.conn.askAboutSession()
	}
	if err != nil {
		return err
	}
	l.conn.session, ack.SessionPresent, err = l.conn.Host.OpenSession(ctx, hub.SessionOptions{
		ClientID: l.conn.clientID, Clean: p.CleanStart, Expiry: l.conn.expiry, Access: l.conn.Access, Sink: l.conn, Origin: l.conn.Origin,
		Limit: int(l.conn.inFlight), Will: loggedWill, Yield: l.conn.yield, Account: l.conn.Account(),
	})
	if err != nil {
		l.conn.AuditRefusal(err)
		return err
	}
	l.conn.GiveWay()            // one commit, or one answer of another node, opens many sessions
	if l.conn.incoming != nil { // for its will
		l.conn.incoming.publisher.SetClaim(l.conn.session.Claim())
	}
	l.conn.awaitPreviousWills(ctx)
	l.conn.keepWill(loggedWill)
	l.conn.shrinkWill()
	if !ack.SessionPresent { // it has no subscriptions
		return nil
	}
	denied, fate := l.conn.session.Suspended(), "suspended"
	if l.conn.Access.IsDelegated() {
		if denied, err = l.conn.confirmSubscriptions(); err != nil {
			return err
		}
		fate = "ended"
	}
	if len(denied) > 0 { // version 5 has a field for it
		why := fmt.Errorf("subscriptions are %s, since the user may not have them: %s", fate, strings.Join(denied, ", "))
		ack.Properties = append(ack.Properties, l.conn.fitting(l.conn.reasonText(why, true), len(ack.Properties))...)
	}
	if l.conn.mayFollow() {
		l.conn.follow(l.conn.session.Subscriptions())
	}
	l.conn.queues.rejoin(slog.LevelWarn)
	return nil
}

// negotiate applies the settings in CONNECT and puts into CONNACK those that differ, and the broker's own.
func (l *login) negotiate(p *packet.Connect, ack *packet.Connack) error {
	if err := l.identify(p); err != nil {
		return err
	}
	settings := l.conn.endpoint.Hub.Configuration().MQTT
	l.conn.inFlight = int32(min(l.conn.Config.Limits.InFlight, int(p.Properties.Number(packet.ReceiveMaximum, maxPacketIDs)))) // [MQTT5-3.3.4-9], [MQTT5-4.9.0-1]
	longest := uint32(settings.MaxSessionExpirySeconds)
	l.conn.keepAlive = p.KeepAlive
	if l.conn.version != packet.V5 {
		if !p.CleanStart {
			l.conn.expiry = longest
		}
		return nil
	}
	if method, ok := p.Properties.Get(packet.AuthMethod); ok {
		l.conn.login = &login{conn: l.conn, method: string(method.Bytes)}
	}
	wanted := p.Properties.Number(packet.SessionExpiry, 0)
	l.conn.expiry = min(wanted, longest)
	l.conn.noProblemInfo = p.Properties.Number(packet.RequestProblemInfo, 1) == 0
	l.conn.outgoing.extended = &extended{maxPacket: int(p.Properties.Number(packet.MaximumPacketSize, 0))}
	l.conn.outgoing.extended.aliases.limit = min(l.conn.Config.Limits.TopicAliases, int(p.Properties.Number(packet.TopicAliasMaximum, 0))) // [MQTT5-3.1.2-26], [MQTT5-3.1.2-27]
	a := packet.Properties(nil)
	if l.conn.expiry != wanted {
		a = a.AppendNumber(packet.SessionExpiry, l.conn.expiry)
	}
	a = a.AppendNumber(packet.ReceiveMaximum, uint32(l.conn.Config.Limits.InFlight))
	a = a.AppendNumber(packet.MaximumPacketSize, uint32(l.conn.Config.Limits.PacketBytes))
	if p.ClientID == "" {
		a = a.AppendText(packet.AssignedClientID, l.conn.clientID) // [MQTT5-3.2.2-16]
	}
	a = a.AppendNumber(packet.TopicAliasMaximum, uint32(l.conn.Config.Limits.TopicAliases))
	if limit := uint16(settings.MaxKeepAliveSeconds); limit > 0 && (p.KeepAlive == 0 || p.KeepAlive > limit) {
		l.conn.keepAlive = limit
		a = a.AppendNumber(packet.ServerKeepAlive, uint32(limit)) // [MQTT5-3.2.2-22]
	}
	ack.Properties = a
	if l.conn.outgoing.extended.maxPacket > 0 && !l.conn.outgoing.fits(len(ack.Append(nil, l.conn.version))) {
		return &refusal{packet.PacketTooLarge, errors.New("maximum packet size is less than CONNACK has")}
	}
	return nil
}

// silenceOf returns how many seconds a client with this keep alive may be silent: one and a half times as long, rounded up.
// [MQTT-3.1.2-24]
func silenceOf(keepAlive uint16) int32 { return int32(keepAlive) + (int32(keepAlive)+1)/2 }

// identify uses the client id, which may be any string, or generates one. [MQTT-3.1.3-5]
func (l *login) identify(p *packet.Connect) error {
	l.conn.clientID = p.ClientID
	switch {
	case p.ClientID != "":
		return nil
	case p.Version == packet.V31 || p.Version == packet.V311 && !p.CleanStart: // [MQTT-3.1.3-7], [MQTT-3.1.3-8]
		return &refusal{packet.ClientIDNotValid, errors.New("client id is empty")} // [MQTT-3.1.3-9]
	}
	l.conn.clientID = "auto-" + strings.ToLower(rand.Text()[:24]) // [MQTT-3.1.3-6], [MQTT5-3.1.3-7]
	return nil
}

// adoptClientID applies what a dialect has made of the client id; see dialect.Login.
func (l *login) adoptClientID(p *packet.Connect, ack *packet.Connack) {
	c := l.conn
	if c.clientID = cmp.Or(c.Access.ClientID(), c.clientID); !c.Access.IsInstance() {
		return
	}
	if c.version == packet.V5 && c.expiry > 0 {
		others := ack.Properties.Keep(func(id packet.PropertyID, _ packet.Value) bool { return id != packet.SessionExpiry })
		ack.Properties = others.AppendNumber(packet.SessionExpiry, 0)
	}
	p.CleanStart, c.expiry = true, 0
}

// changeExpiry applies the session expiry of DISCONNECT. [MQTT 5 §3.14.2.2.2]
func (c *connection) changeExpiry(seconds uint32) error {
	if c.expiry == 0 && seconds > 0 {
		return protocolError("session expiry was zero and must stay so")
	}
	longest := uint32(c.endpoint.Hub.Configuration().MQTT.MaxSessionExpirySeconds)
	return c.session.SetExpiry(context.Background(), min(seconds, longest, hub.NeverExpires))
}
