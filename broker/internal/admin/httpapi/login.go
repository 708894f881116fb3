package httpapi

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"net/http"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/admin/management"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

const (
	loginPath    = "/v1/login"
	providerPath = "/v1/login-provider"
	codePath     = "/v1/login-code" // directly in /v1, which is the folder of its cookie
)

// callerKey is the key of the caller in the context of a request that was admitted.
type callerKey struct{}

func callerOf(r *http.Request) *management.Caller {
	return r.Context().Value(callerKey{}).(*management.Caller)
}

type localKey struct{}

// WithLocalPeer returns the context of a connection whose requests need no login and are an administrator's. It is only for a
// socket that can be opened by no user but the broker's own.
func WithLocalPeer(ctx context.Context) context.Context {
	return context.WithValue(ctx, localKey{}, true)
}

func hasLocalPeer(ctx context.Context) bool { return ctx.Value(localKey{}) != nil }

type listenerKey struct{}

// OnListener returns a handler whose requests have arrived at an entry of config.Config.Listeners, which chooses the login sources.
func OnListener(listener string, next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		next.ServeHTTP(w, r.WithContext(context.WithValue(r.Context(), listenerKey{}, listener)))
	})
}

func listenerOf(r *http.Request) string {
	listener, _ := r.Context().Value(listenerKey{}).(string)
	return listener
}

// admit returns the request with its caller, if that has the tag of a route. The caller counts the request's memory until end.
func (s *Server) admit(w http.ResponseWriter, r *http.Request, n need) (_ *http.Request, end func(), err error) {
	if n == nothing {
		return r, func() {}, nil
	}
	c, err := s.require(r, n)
	if err != nil {
		return nil, nil, err
	}
	return s.begin(w, r, c)
}

// require returns the user of a request, if that has a tag.
func (s *Server) require(r *http.Request, n need) (*management.Caller, error) {
	c, err := s.identify(r)
	if err != nil {
		return nil, err
	}
	c = s.from(r, c)
	c.Audit().Visit()
	return c, AuditError(r, c, cmp.Or(c.CheckBans(), c.Require(n))) // a cookie may be older than a ban, or come from another address
}

// begin gives a request its caller. A request for a list waits for its turn.
func (s *Server) begin(w http.ResponseWriter, r *http.Request, c *management.Caller) (_ *http.Request, end func(), err error) {
	c, release, err := s.Management.Begin(c)
	if err != nil {
		return nil, nil, err
	}
	r = r.WithContext(context.WithValue(r.Context(), callerKey{}, c))
	if !readsList(r) {
		return r, release, nil
	}
	ctx, cancel := context.WithTimeout(r.Context(), answerTimeout)
	defer cancel()
	done, err := c.AwaitTurn(ctx)
	deadline(w, answerTimeout)
	if err != nil {
		release()
		return nil, nil, err
	}
	return r, func() { done(); release() }, nil
}

// identify returns the user of a request: by its cookie, or else by its password or its certificate.
func (s *Server) identify(r *http.Request) (*management.Caller, error) {
	if hasLocalPeer(r.Context()) {
		return management.Local(), nil
	}
	if cookie, err := r.Cookie(s.cookieName(r)); err == nil {
		if c, err := s.Management.Logins.Resume(cookie.Value, sentBy(r, auth.Credentials{})); err == nil || r.Header.Get("Authorization") == "" {
			return c, err
		}
	}
	return s.authenticate(r, s.credentials(r))
}

func (s *Server) authenticate(r *http.Request, c auth.Credentials) (*management.Caller, error) {
	if c.User == "" && c.Password == "" && c.Certificate == nil { // it asks whether it has to log in, which is no failed attempt
		return nil, failf(http.StatusUnauthorized, "%v", auth.ErrCredentials)
	}
	ctx, cancel := context.WithTimeout(r.Context(), s.Hub.Limits().ConnectTimeout())
	defer cancel()
	caller, err := s.Management.Authenticate(ctx, c)
	if err != nil {
		return nil, s.refuseLogin(r, c, err)
	}
	return caller, nil
}

// refuseLogin logs the error of a login, and returns it with its status.
func (s *Server) refuseLogin(r *http.Request, sent auth.Credentials, err error) error {
	s.Logger.Warn("login refused", "protocol", "http", "peer", r.RemoteAddr, "user", sent.User, "error", auth.Reason(err))
	if s.Audit.TakesRefusal(peerOf(r)) {
		s.actorOf(r).RefusedLogin(s.Hub.Authority(), sent, err)
	}
	if code := errcode.CodeOf(err); code != 0 && code != errcode.Refused || errors.Is(err, auth.ErrBusy) || errors.Is(err, auth.ErrBanned) {
		return err
	}
	return failf(http.StatusUnauthorized, "%v", err)
}

// challenge asks for a password, unless the request is one of the page: its browser would open a dialog.
func (s *Server) challenge(w http.ResponseWriter, r *http.Request) {
	_, noCookie := r.Cookie(s.cookieName(r))
	mode := r.Header.Get("Sec-Fetch-Mode") // browsers send it only to secure origins and to localhost
	script := mode != "" && mode != "navigate" && strings.HasPrefix(r.URL.Path, "/v1/")
	if noCookie == nil || script || r.URL.Path == loginPath || r.URL.Path == codePath || r.Header.Get("X-Requested-With") != "" || isUpgrade(r) {
		return
	}
	if below(r.URL.Path, "/api") && !below(r.URL.Path, "/api/v5") { // scripts keep their password for this realm, and some parse nothing behind it
		w.Header().Set("WWW-Authenticate", `Basic realm="RabbitMQ Management"`)
		return
	}
	w.Header().Set("WWW-Authenticate", `Basic realm="turnstone", charset="UTF-8"`)
}

// cookieName returns a name for this broker at this address. Cookies do not know ports, so two brokers of one host would
// overwrite a cookie of the same name.
func (s *Server) cookieName(r *http.Request) string {
	sum := sha256.Sum256([]byte(s.Hub.Incarnation() + " " + r.Host))
	return "turnstone-" + hex.EncodeToString(sum[:6])
}

// setCookie sets the cookie of a login. It has no path, so that browsers give it the folder of the request as they see it:
// /v1 behind any prefix.
func (s *Server) setCookie(w http.ResponseWriter, r *http.Request, token string, maxAge int) {
	http.SetCookie(w, &http.Cookie{
		Name: s.cookieName(r), Value: token, MaxAge: maxAge, HttpOnly: true, SameSite: http.SameSiteStrictMode,
		Secure: r.TLS != nil || strings.HasPrefix(r.Header.Get("Origin"), "https://"), // a proxy may have ended TLS
	})
}

func (s *Server) login(w http.ResponseWriter, r *http.Request) error {
	var given client.Credentials
	if err := loginBody.decode(r, &given); err != nil {
		return err
	}
	return s.issueCookie(w, r, auth.Credentials{User: given.User, Password: given.Password})
}

// issueCookie authenticates credentials, and responds with the cookie of a new login.
func (s *Server) issueCookie(w http.ResponseWriter, r *http.Request, c auth.Credentials) error {
	c = sentBy(r, c)
	caller, err := s.authenticate(r, c)
	if err != nil {
		return err
	}
	sender := s.from(r, caller)
	token, caller, err := s.Management.Logins.Begin(caller)
	if err != nil {
		return AuditError(r, sender, err)
	}
	sender.Audit().Login("cookie issued")
	s.endLogin(r)
	identity := caller.Identity()
	s.setCookie(w, r, token, int(time.Until(identity.Expires).Seconds()))
	return answer(w, http.StatusOK, identity)
}

func (s *Server) identity(w http.ResponseWriter, r *http.Request) error {
	return answer(w, http.StatusOK, callerOf(r).Identity())
}

func (s *Server) logout(w http.ResponseWriter, r *http.Request) error {
	const deleted = -1
	s.endLogin(r)
	s.setCookie(w, r, "", deleted)
	return answer(w, http.StatusOK, struct{}{})
}

// endLogin ends the login of the request's cookie, if it has one.
func (s *Server) endLogin(r *http.Request) {
	if cookie, err := r.Cookie(s.cookieName(r)); err == nil {
		s.Management.Logins.End(cookie.Value)
	}
}

// dropLoginCache has all nodes ask their login sources again.
func (s *Server) dropLoginCache(w http.ResponseWriter, r *http.Request) error {
	s.Hub.Authority().DropCache()
	s.Logger.Info("cache of the login sources dropped", "by", callerOf(r).User())
	callerOf(r).Audit().Change("login cache dropped")
	return answer(w, http.StatusOK, struct{}{})
}

// checkOrigin refuses a request with an unsafe method that a browser sends for a page of another origin.
func checkOrigin(r *http.Request, method string) error {
	probe := http.Request{Method: method, URL: r.URL, Header: r.Header, Host: r.Host}
	if host := r.Header.Get("X-Forwarded-Host"); host != "" { // no page can send this header to another origin
		probe.Host, _, _ = strings.Cut(host, ",")
	}
	if err := new(http.CrossOriginProtection).Check(&probe); err != nil {
		return failf(http.StatusForbidden, "requests from web pages of other origins are refused; a proxy must keep the header Host or set X-Forwarded-Host")
	}
	return nil
}
