package catalog

import (
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/model/topic"
	"github.com/turnstone-mq/turnstone/broker/object"
)

func checkRole(s *object.RoleSpec) error {
	if err := s.Check(); err != nil {
		return err
	}
	for _, e := range []struct{ field, expression string }{{"configure", s.Configure}, {"write", s.Write}, {"read", s.Read}} {
		if err := checkExpression(e.field, e.expression); err != nil {
			return err
		}
	}
	for i, r := range s.Topics {
		if err := topic.CheckFilter(r.Filter, 0); err != nil {
			return fmt.Errorf("topics[%d].filter: %w", i, err)
		}
	}
	return nil
}
