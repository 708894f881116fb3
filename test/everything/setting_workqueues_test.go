package everything

func init() { settings["workqueues"] = workQueues }

// workQueues gives every queue locks, retries with a delay, and duplicate detection.
func workQueues(s *setup) {
	s.arguments["x-lock-duration"] = 30_000
	s.arguments["x-delayed-retry-type"] = "all"
	s.arguments["x-delayed-retry-min"] = 5
	s.arguments["x-delayed-retry-max"] = 20
	s.arguments["x-duplicate-window"] = 600_000
}
