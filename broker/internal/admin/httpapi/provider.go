package httpapi

import (
	"net/http"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/internal/auth"
)

func (s *Server) loginProvider(w http.ResponseWriter, r *http.Request) error {
	var out client.LoginProvider
	if source := s.pageLogin.Source(listenerOf(r)); source != nil {
		out.Name = source.Name
	}
	return answer(w, http.StatusOK, out)
}

// decodeForProvider reads the body of a request that makes the broker call the identity provider, unless its address is banned.
func (s *Server) decodeForProvider(r *http.Request, into any) error {
	if err := s.Hub.Authority().Bans().Check("", "", peerOf(r)); err != nil {
		return s.refuseLogin(r, auth.Credentials{}, err)
	}
	return loginBody.decode(r, into)
}

func (s *Server) beginProviderLogin(w http.ResponseWriter, r *http.Request) error {
	var in client.LoginStart
	if err := s.decodeForProvider(r, &in); err != nil {
		return err
	}
	out, err := s.pageLogin.Begin(r.Context(), listenerOf(r), peerOf(r), in.RedirectURI)
	if err != nil {
		return s.refuseLogin(r, auth.Credentials{}, err)
	}
	return answer(w, http.StatusOK, out)
}

func (s *Server) loginByCode(w http.ResponseWriter, r *http.Request) error {
	var in client.LoginCode
	if err := s.decodeForProvider(r, &in); err != nil {
		return err
	}
	token, err := s.pageLogin.Redeem(r.Context(), listenerOf(r), peerOf(r), in)
	if err != nil {
		return s.refuseLogin(r, auth.Credentials{}, err)
	}
	return s.issueCookie(w, r, auth.Credentials{Password: token, Token: true})
}

func (s *Server) loginSources(*request) ([]client.LoginSource, error) {
	out := []client.LoginSource{}
	for _, source := range s.Hub.Authority().LoginSources() {
		if c, n := s.Hub.Configuration().Auth.Source(source.Name()), source.Counts(); c != nil {
			out = append(out, client.LoginSource{
				Name: c.Name, Kind: c.Kind(), Listeners: c.Listeners, VirtualHosts: c.VirtualHosts,
				Admitted: n.Admitted.Load(), Refused: n.Refused.Load(), Unknown: n.Unknown.Load(), Failed: n.Failed.Load(),
			})
		}
	}
	return out, nil
}
