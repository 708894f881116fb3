package selector

// Properties are the headers and properties of a message for selectors. A missing one is the zero Value.
type Properties interface {
	Header(Header) Value
	Property(name string) Value
}

// Evaluation holds the values that were read from the message at hand. Its owner keeps it for the next message and for
// other selectors; it is not safe for concurrent use. Between two calls of Matches it refers to no message.
type Evaluation struct {
	properties Properties
	names      []Name // of the selector
	slots      []slot // at least one for each name
	read       []int  // the slots that are known

	cost, limit int  // see Limit
	failed      bool // an operation of the SQL grammar had no result
}

// Costs are in steps, each of which takes about as long as the search for a pattern with a _ takes for one character.
const (
	searchedPerStep = 4  // bytes of a text in which a string is looked for
	comparedPerStep = 64 // bytes of two texts that are compared
	selectorPerStep = 4  // bytes of a selector, for all that does not depend on the size of a message
)

// Limit sets the cost to zero, and limits it; zero is no limit. Beyond the limit Matches reads no more texts and properties, and its
// result means nothing.
func (e *Evaluation) Limit(steps int) { e.cost, e.limit, e.failed = 0, steps, false }

// Cost returns the steps since Limit.
func (e *Evaluation) Cost() int { return e.cost }

// Failed reports whether the last evaluation since Limit has exceeded the limit, or has met an operation without a result, such as
// a division by zero in the SQL grammar.
func (e *Evaluation) Failed() bool { return e.failed || !e.Spend(0) }

// fail ends in NULL an operation that has no result. The receiver may be nil.
func (e *Evaluation) fail() Value {
	if e != nil {
		e.failed = true
	}
	return Value{}
}

// Spend adds to the cost, and reports whether that is still within the limit. Properties call it for their own work. The
// receiver may be nil.
func (e *Evaluation) Spend(steps int) bool {
	if e == nil {
		return true
	}
	e.cost += steps
	return e.limit == 0 || e.cost <= e.limit
}

// slot is the value of one name.
type slot struct {
	value Value
	known bool
}

func (e *Evaluation) begin(p Properties, names []Name) {
	e.forget() // only when Properties panicked
	if len(e.slots) < len(names) {
		e.slots = make([]slot, len(names))
		e.read = make([]int, 0, len(names))
	}
	e.properties, e.names, e.failed = p, names, false
}

func (e *Evaluation) end() {
	e.forget()
	e.properties, e.names = nil, nil
}

// forget clears the slots that were read, and costs nothing for the others.
func (e *Evaluation) forget() {
	for _, i := range e.read {
		e.slots[i] = slot{}
	}
	e.read = e.read[:0]
}

func (e *Evaluation) lookUp(n Name) Value {
	switch {
	case !e.Spend(0):
		return Value{}
	case n.Header != 0:
		return e.properties.Header(n.Header)
	}
	return e.properties.Property(n.Property)
}

func (e *Evaluation) load(i int) Value {
	v := e.lookUp(e.names[i])
	e.slots[i] = slot{v, true}
	e.read = append(e.read, i)
	return v
}
