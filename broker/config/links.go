package config

import "github.com/turnstone-mq/turnstone/broker/object"

// Links configures the connections that links make to other systems.
type Links struct {
	// AllowedNetworks are the addresses and networks that links may reach, such as 10.0.0.0/8; empty allows all. Link-local addresses
	// and the metadata services of clouds need an entry that covers nothing else. So do private networks, loopback and the broker's own
	// addresses, unless the link's user is an administrator.
	AllowedNetworks []string `json:"allowedNetworks,omitempty"`
}

func (l Links) validate(errs *problems) {
	for _, network := range l.AllowedNetworks {
		_, err := object.ParseNetwork(network)
		errs.check("links.allowedNetworks: ", err)
	}
}
