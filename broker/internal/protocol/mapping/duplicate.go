package mapping

import (
	"github.com/turnstone-mq/turnstone/broker/internal/model/known"
	"github.com/turnstone-mq/turnstone/broker/internal/model/message"
	"github.com/turnstone-mq/turnstone/broker/internal/model/rule"
	"github.com/turnstone-mq/turnstone/broker/internal/model/selector"
)

// SetID gives a message new properties for which ID returns a text, and reports whether it could. The message's own ID stays.
func (f Formats) SetID(m *message.Message, id string) bool {
	return f.Change(m, []rule.Change{{Name: selector.Name{Property: known.DuplicateID}, Value: selector.String(id)}})
}
