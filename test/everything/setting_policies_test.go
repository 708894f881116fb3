package everything

import (
	"github.com/turnstone-mq/turnstone/broker/object"
)

func init() { settings["policies"] = policies }

// policies sets the queues' arguments by policies, below an operator policy whose limit no flow reaches.
func policies(s *setup) {
	s.byPolicy = true
	s.add(object.KindOperatorPolicy, "/", "cap", object.PolicySpec{Pattern: "-", ApplyTo: "queues", Definition: object.Arguments{"max-length-bytes": 1 << 40}})
}
