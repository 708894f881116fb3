package everything

func init() { settings["activemq"] = activeMQ }

// activeMQ gives the virtual host the destinations and defaults of that dialect, such as a common queue for dead letters.
func activeMQ(s *setup) {
	s.activeMQ = true
	s.configure("activemq.virtualHosts", []string{"/"})
}
