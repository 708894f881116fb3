package everything

func init() { settings["quorum"] = quorum }

// quorum makes quorum queues the default.
func quorum(s *setup) { s.host.DefaultQueueType = "quorum" }
