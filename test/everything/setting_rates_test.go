package everything

func init() { settings["rates"] = rates }

// rates limits the publishers, and also the links and rules.
func rates(s *setup) {
	s.configure("limits.rates.onExcess", pick(s.random, "slow-down", "drop", "disconnect"))
	s.configure("limits.rates.user.messagesPerSecond", 300)
	s.configure("limits.rates.client.messagesPerSecond", pick(s.random, 8, 1000))
}
