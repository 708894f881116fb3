package sasl

import (
	"context"
	"errors"
	"fmt"
	"log/slog"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/protocol/amqp10/fault"
)

// A Stage is how far the negotiation of a connection is. 2 §2.2, 5 §5.3.2
type Stage uint8

// The stages. A client that uses SASL sends a second protocol header after its login.
const (
	AwaitHeader Stage = iota
	awaitInit
	awaitResponse
	Done    // Conn.Access is set, unless a token may follow, and the frames of AMQP follow
	Refused // the answer was sent and logged; the connection must end
)

// HandleHeader responds to the protocol header in the connection's input, and to any other first bytes with the expected header. It
// returns false if the header is not complete.
func (s *Server) HandleHeader() bool {
	c := s.Conn
	h, n, err := frame.ReadProtocolHeader(c.In.Unread())
	switch {
	case err != nil:
		s.refuseHeader(err)
	case n == 0:
		return false
	case !h.Supported():
		s.refuseHeader(fmt.Errorf("client asks for AMQP %d.%d.%d in protocol %d", h.Major, h.Minor, h.Revision, h.ID))
	case h.ID == frame.ProtocolSASL && !s.isLoggedIn():
		s.sendHeader(frame.ProtocolSASL, awaitInit)
		s.send(&frame.SASLMechanisms{Mechanisms: s.mechanisms()})
	case h.ID == frame.ProtocolAMQP && s.isLoggedIn():
		s.sendHeader(frame.ProtocolAMQP, Done)
	case s.isLoggedIn():
		s.refuseHeader(errors.New("client begins SASL anew"))
	case h.ID == frame.ProtocolTLS:
		s.refuseHeader(errors.New("client asks for TLS inside the connection: connect to a listener with TLS"))
	default:
		if err := s.logInImplicitly(); err != nil {
			s.refuseHeader(fmt.Errorf("client uses no SASL: %w", err))
		} else {
			s.sendHeader(frame.ProtocolAMQP, Done)
		}
	}
	c.In.Take(n)
	return true
}

// refuseHeader logs the reason, and sends the protocol header that the broker expects.
func (s *Server) refuseHeader(why error) {
	s.Conn.Log(slog.LevelInfo, "connection refused", "error", why)
	id := frame.ProtocolSASL
	if s.isLoggedIn() {
		id = frame.ProtocolAMQP
	}
	s.sendHeader(id, Refused)
}

func (s *Server) sendHeader(id frame.ProtocolID, next Stage) {
	s.Conn.Out.Append(frame.Version10(id).Append)
	s.Stage = next
}

func (s *Server) send(p frame.Performative) {
	s.Conn.Out.Append(func(dst []byte) []byte {
		dst, _ = frame.AppendFrame(dst, 0, p, frame.MinMax) // a frame that does not fit is left out
		return dst
	})
}

// HandleFrame handles a frame of SASL. An error ends the connection. A nil Server expects no frame.
func (s *Server) HandleFrame(d frame.Descriptor, body []byte, limits frame.Limits) error {
	switch {
	case s != nil && d == frame.CodeSASLInit && s.Stage == awaitInit:
		var p frame.SASLInit
		if err := p.Decode(body, limits); err != nil {
			return err
		}
		s.answer(s.begin(p.Mechanism, p.InitialResponse))
	case s != nil && d == frame.CodeSASLResponse && s.Stage == awaitResponse:
		var p frame.SASLResponse
		if err := p.Decode(body, limits); err != nil {
			return err
		}
		s.answer(s.step(p.Response))
	default:
		return fault.Connection(frame.NotAllowed, "%s is not expected now", d)
	}
	return nil
}

// answer sends the result of a step: a challenge, or the outcome. 5 §5.3.3.5
func (s *Server) answer(out []byte, access *auth.Access, err error) {
	switch {
	case err != nil:
		s.Refusals.Add(1)
		code := frame.SASLAuthenticationFail
		if errors.Is(err, auth.ErrBusy) || errors.Is(err, context.DeadlineExceeded) {
			code = frame.SASLTemporaryError
		}
		s.Conn.Log(slog.LevelWarn, "login refused", "error", auth.Reason(err))
		s.Stage = Refused
		s.send(&frame.SASLOutcome{Code: code})
	case access == nil && !s.deferred:
		s.Stage = awaitResponse
		s.send(&frame.SASLChallenge{Challenge: out})
	default:
		s.Conn.Access, s.Stage = access, AwaitHeader
		s.send(&frame.SASLOutcome{Code: frame.SASLOk, AdditionalData: out})
	}
}
