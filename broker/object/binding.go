package object

// The arguments by which a binding of any exchange selects and changes messages. docs/messaging/filters.md describes them.
const (
	// FilterSelector is a JMS selector, as in Qpid.
	FilterSelector = "x-filter-jms-selector"
	// FilterSQL is a condition over the system properties (sys.) and the headers (user.) of a message.
	FilterSQL = "x-filter-sql"
	// FilterEquals is a table of properties with the values that they must all have. Its keys begin with sys. or user.
	FilterEquals = "x-filter-equals"
	// ActionSQL has SET and REMOVE statements. A binding with an action gives its destination a changed copy of its own.
	ActionSQL = "x-action-sql"
	// FilterParameters and ActionParameters are tables with the values of the @names in FilterSQL and ActionSQL.
	FilterParameters = "x-filter-parameters"
	ActionParameters = "x-action-parameters"
	// RuleName names a binding. The copy that an action makes has it in the header RuleName.
	RuleName = "x-rule-name"
)
