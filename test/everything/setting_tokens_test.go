package everything

import (
	"time"
)

func init() { settings["tokens"] = tokens }

// tokens has clients log in with tokens, which may expire in the middle of their work.
func tokens(s *setup) {
	lifetime := pick(s.random, 4*time.Second, time.Hour)
	s.logins = append(s.logins, func() login { return newToken(lifetime) })
}
