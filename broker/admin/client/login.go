package client

import (
	"context"
	"net/http"
)

// A LoginSource is an entry of auth.sources, with its answers on the node that responds.
type LoginSource struct {
	Name         string   `json:"name"`
	Kind         string   `json:"kind"`
	Listeners    []string `json:"listeners,omitempty"`    // none means all
	VirtualHosts []string `json:"virtualHosts,omitempty"` // none means all
	Admitted     uint64   `json:"admitted"`
	Refused      uint64   `json:"refused"`
	Unknown      uint64   `json:"unknown"`
	Failed       uint64   `json:"failed"`
}

// LoginSources returns the login sources, in the order in which they are asked.
func (c *Client) LoginSources(ctx context.Context) ([]LoginSource, error) {
	return ask[[]LoginSource](ctx, c, http.MethodGet, "/v1/login-sources", nil, nil)
}

// LoginProvider is the answer to GET /v1/login-provider.
type LoginProvider struct {
	Name string `json:"name,omitempty"` // of the login source; empty if the web page has only passwords
}

// LoginStart is the body of POST /v1/login-provider.
type LoginStart struct {
	RedirectURI string `json:"redirectURI"` // the web page, to which the browser returns
}

// LoginRedirect is the answer to POST /v1/login-provider. The browser goes to URL, and returns with a code and State.
type LoginRedirect struct {
	URL      string `json:"url"`
	State    string `json:"state"`
	Verifier string `json:"verifier"`
}

// LoginCode is the body of POST /v1/login-code.
type LoginCode struct {
	Code        string `json:"code"`
	Verifier    string `json:"verifier"`
	RedirectURI string `json:"redirectURI"`
}
