package everything

func init() { settings["quotas"] = quotas }

// quotas has the broker count connections and queues, and read the bodies of waiting messages from its disk.
func quotas(s *setup) {
	s.host.MaxConnections, s.host.MaxQueues, s.limits.MaxConnections = 200, 200, 100
	s.configure("limits.bodyCacheBytes", 4096)
	s.configure("limits.inFlight", 5)
}
