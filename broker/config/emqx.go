package config

import (
	"net"
	"slices"
)

// withEMQXListeners returns the configuration with EMQX's port beside each http listener on the default port. Other ports were chosen
// on purpose, and serve the API too.
func (c Config) withEMQXListeners() Config {
	const usual, own = "15672", "18083"
	var added []string
	for _, l := range c.Listeners {
		switch u, err := ParseListener(l); {
		case err != nil:
		case u.Port() == own:
			return c
		case u.Scheme == "http" && u.Port() == usual:
			added = append(added, "http://"+net.JoinHostPort(u.Hostname(), own))
		}
	}
	c.Listeners = slices.Concat(c.Listeners, added)
	return c
}
