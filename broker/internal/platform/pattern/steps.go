package pattern

import "regexp/syntax"

// positions is how many positions the longest name of a declared object has, including its end.
const positions = 256

// StepsOf returns how many instructions an expression of the catalogue may run at most to match a name. An instruction runs at most once
// for each position in the name.
func StepsOf(text string) int64 {
	tree := parseStored(text)
	var fixed int64
	if tree.Op == syntax.OpConcat && tree.Sub[0].Op == syntax.OpBeginText {
		fixed, _ = countFixed(tree)
	}
	return fixed + positions*(programOf(tree).instructions()-fixed)
}

// countFixed returns how many instructions of an expression run at one position only, if the expression begins at one. It also reports
// whether the expression then ends at one position.
func countFixed(e *syntax.Regexp) (n int64, endsFixed bool) {
	switch e.Op {
	case syntax.OpStar, syntax.OpPlus, syntax.OpRepeat:
		return 0, false
	case syntax.OpAlternate, syntax.OpQuest:
		for _, sub := range e.Sub {
			fixed, _ := countFixed(sub)
			n += fixed + 1
		}
		return n, false
	case syntax.OpConcat, syntax.OpCapture:
		if e.Op == syntax.OpCapture {
			n = 1 // its beginning
		}
		for _, sub := range e.Sub {
			fixed, goesOn := countFixed(sub)
			n += fixed
			if !goesOn {
				return n, false
			}
		}
		return n, true
	}
	return programOf(e).instructions(), true
}
