package rulesql

import "bytes"

func (e *Evaluator) contains(list, v value) bool {
	for element := range e.elements(list) {
		if e.equal(element, v) {
			return true
		}
	}
	return false
}

// nth returns the element with a number from 1, which must be there.
func (e *Evaluator) nth(list value, n int64) value {
	if v := e.element(list, n-1); v.kind != undefined {
		return v
	}
	return e.wrong("the array has no element %d", n)
}

func sublist(e *Evaluator, a []value) value {
	from, n := int64(1), a[len(a)-2].n
	if len(a) == 3 {
		from = a[0].n
	}
	if from < 1 || n < 0 {
		return e.wrong("the start counts from 1, and the length must not be negative")
	}
	return e.slice(a[len(a)-1], from-1, n)
}

// get returns a member by its name, or an element or a character by its index from 0.
func (e *Evaluator) get(v, key value) value {
	if v.kind == dictionary && key.kind == text {
		return e.member(v, key.bytes())
	}
	if key = e.convert('i', key); key.kind == undefined || key.n < 0 {
		return value{}
	}
	if v.kind == text && e.spend(readWork*len(v.bytes())) {
		if c := characters(v.bytes(), key.n, 1); len(c.bytes()) > 0 {
			return c
		}
	}
	return e.element(v, key.n)
}

// A pathReader turns the key of a function into names. It returns at most one more than MaxJSONDepth.
type pathReader func(e *Evaluator, key value) [][]byte

func dottedPath(_ *Evaluator, key value) [][]byte {
	return bytes.SplitN(key.bytes(), []byte("."), MaxJSONDepth+1)
}

func listedPath(e *Evaluator, key value) (path [][]byte) {
	if key.kind != array {
		return [][]byte{e.toText(key).bytes()}
	}
	for name := range e.elements(key) {
		if path = append(path, e.toText(name).bytes()); len(path) > MaxJSONDepth {
			break
		}
	}
	return path
}

func getAt(read pathReader) implementation {
	return func(e *Evaluator, a []value) value {
		v := a[1]
		for _, name := range read(e, a[0]) {
			v = e.member(e.inside(v), name)
		}
		if v.kind == undefined && len(a) == 3 {
			return a[2]
		}
		return v
	}
}

func putAt(read pathReader) implementation {
	return func(e *Evaluator, a []value) value {
		path := read(e, a[0])
		if len(path) > MaxJSONDepth {
			return e.fail(errTooDeep)
		}
		return e.with(a[2], path, a[1])
	}
}

// overMembers makes a function that returns the array of what add adds for each member of an object.
func overMembers(add func(e *Evaluator, out, name []byte, v value) []byte) function {
	return function{"o", func(e *Evaluator, a []value) value {
		out := e.begin('[')
		for name, v := range e.members(a[0]) {
			out = add(e, out, name, v)
		}
		return e.end(out)
	}}
}

// addEntry adds an object with the members key and value to an array.
func (e *Evaluator) addEntry(out, name []byte, v value) []byte {
	return closeInner(e.addMember(e.addMember(append(out, '{'), []byte("key"), textOf(name)), []byte("value"), v))
}

// closeInner closes an object with members that is being written as an element of an array.
func closeInner(out []byte) []byte { return append(out[:len(out)-1], '}', ',') }

func mapSize(e *Evaluator, a []value) value {
	n := 0
	for range e.rawMembers(a[0]) {
		n++
	}
	return countOf(n)
}

// transform adds the members of an object to each object of an array.
func transform(e *Evaluator, a []value) value {
	if !a[0].is("enrichArray") {
		return value{}
	}
	base, columns := len(e.stack), len(e.columns)
	for element := range e.elements(a[2]) {
		if element.kind != dictionary {
			return value{}
		}
		e.putMembers(columns, element)
		e.putMembers(columns, a[1])
		e.push(e.takeObject(columns))
	}
	return e.takeArray(base)
}
