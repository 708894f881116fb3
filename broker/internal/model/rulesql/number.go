package rulesql

import (
	"bytes"
	"cmp"
	"math"
	"math/big"
	"strconv"
)

// maxExact is the bound below which a float has every integer.
const maxExact = 1 << 53

func isDigit(c byte) bool { return '0' <= c && c <= '9' }

func endOfDigits[T string | []byte](s T, i int) int {
	for i < len(s) && isDigit(s[i]) {
		i++
	}
	return i
}

// endOfNumber returns the end of the longest number without a sign that begins at i, and i if there is none.
func endOfNumber[T string | []byte](s T, i int) int {
	end := endOfDigits(s, i)
	if end == i {
		return i
	}
	if end+1 < len(s) && s[end] == '.' && isDigit(s[end+1]) {
		end = endOfDigits(s, end+1)
	}
	if i = end + 1; i < len(s) && s[end]|0x20 == 'e' {
		if s[i] == '+' || s[i] == '-' {
			i++
		}
		if last := endOfDigits(s, i); last > i {
			return last
		}
	}
	return end
}

// withDigits returns an integer with more digits behind it.
func withDigits(n int64, digits []byte) int64 {
	for _, c := range digits {
		n = 10*n + int64(c-'0')
	}
	return n
}

// number returns the value of a well-formed number. One beyond the range of floats is infinite.
func (e *Evaluator) number(b []byte) value {
	const alwaysFit, shortDecimal = 18, 16 // the digits of an integer, and 15 digits with a point
	sign, digits := int64(1), b
	switch b[0] {
	case '-':
		sign, digits = -1, b[1:]
	case '+':
		digits = b[1:]
	}
	end := endOfDigits(digits, 0)
	if end == len(digits) && end <= alwaysFit {
		return integerOf(sign * withDigits(0, digits))
	}
	if len(digits) <= shortDecimal && digits[end] == '.' && endOfDigits(digits, end+1) == len(digits) {
		// Both sides of the division are exact, so its result is the nearest float.
		f := float64(withDigits(withDigits(0, digits[:end]), digits[end+1:])) / math.Pow10(len(digits)-end-1)
		return floatOf(float64(sign) * f)
	}
	if end == len(digits) && end <= MaxDigits {
		n, _ := new(big.Int).SetString(string(b), 10)
		return e.whole(n)
	}
	if len(digits) > alwaysFit || bytes.IndexByte(digits, 'e') >= 0 || bytes.IndexByte(digits, 'E') >= 0 {
		e.spend(longFloatWork)
	}
	f, _ := strconv.ParseFloat(string(b), 64) // out of range is infinite
	return floatOf(f)
}

// toNumber returns a number, also one that a string spells; otherwise undefined.
func (e *Evaluator) toNumber(v value) value {
	if v.isNumber() {
		return v
	}
	if v.kind != text || len(v.bytes()) == 0 || !e.spend(len(v.bytes())) {
		return value{}
	}
	start := 0
	if v.bytes()[0] == '-' || v.bytes()[0] == '+' {
		start++
	}
	if start == len(v.bytes()) || endOfNumber(v.bytes(), start) != len(v.bytes()) {
		return value{}
	}
	if v = e.number(v.bytes()); v.kind == float && math.IsInf(v.float(), 0) {
		return value{}
	}
	return v
}

// float returns a number as the nearest float.
func (v value) float() float64 {
	switch v.kind {
	case integer:
		return float64(v.n)
	case large:
		f, _ := v.big().Float64()
		return f
	}
	return math.Float64frombits(uint64(v.n))
}

// big returns an integer of any size.
func (v value) big() *big.Int {
	n := big.NewInt(v.n)
	if v.kind == large {
		n.SetString(string(v.bytes()), 10)
	}
	return n
}

// whole returns the value of an integer of any size.
func (e *Evaluator) whole(n *big.Int) value {
	if e.spend(bigWork); n.IsInt64() {
		return integerOf(n.Int64())
	}
	digits := e.close(n.Append(e.open(), 10))
	if len(bytes.TrimPrefix(digits, []byte("-"))) > MaxDigits {
		return e.wrong("the result has more than %d digits", MaxDigits)
	}
	return bytesOf(large, digits)
}

// finite returns the value of a float that JSON can hold.
func (e *Evaluator) finite(f float64) value {
	if math.IsInf(f, 0) || math.IsNaN(f) {
		return e.wrong("the result is not a finite number")
	}
	return floatOf(f)
}

// rounded makes an integer of a number.
func (e *Evaluator) rounded(v value, round func(float64) float64) value {
	if v.kind != float {
		return v
	}
	if v = e.finite(round(v.float())); v.kind != float {
		return v
	}
	if f := v.float(); math.Abs(f) < maxExact {
		return integerOf(int64(f))
	}
	n, _ := big.NewFloat(v.float()).Int(nil)
	return e.whole(n)
}

// compareNumbers compares exactly, also an integer with a float that is near to it.
func (e *Evaluator) compareNumbers(a, b value) int {
	if a.kind == integer && b.kind == integer {
		return cmp.Compare(a.n, b.n)
	}
	x, y := a.float(), b.float()
	if x != y || math.Abs(x) < maxExact {
		return cmp.Compare(x, y)
	}
	e.spend(bigWork)
	exact := func(v value) *big.Float {
		if v.kind == float {
			return big.NewFloat(v.float())
		}
		return new(big.Float).SetInt(v.big())
	}
	return exact(a).Cmp(exact(b))
}

// appendFloat appends the shortest text that gives the float again. In the Message grammar it never looks like an integer.
func appendFloat(dst []byte, f float64, g Grammar) []byte {
	if size := math.Abs(f); size != 0 && (size < 1e-6 || size >= 1e21) {
		return strconv.AppendFloat(dst, f, 'e', -1, 64)
	}
	if dst = strconv.AppendFloat(dst, f, 'f', -1, 64); g == Message && f == math.Trunc(f) {
		return append(dst, ".0"...)
	}
	return dst
}

// fixed returns a float as a string with at most so many decimals.
func (e *Evaluator) fixed(f float64, decimals int) value {
	e.spend(longFloatWork)
	b := e.close(strconv.AppendFloat(e.open(), f, 'f', decimals, 64))
	for decimals > 0 && b[len(b)-1] == '0' && b[len(b)-2] != '.' {
		b = b[:len(b)-1]
	}
	return textOf(b)
}

// calculate applies one of + - * / % to two numbers. Two integers give an integer, whose quotient is cut.
func (e *Evaluator) calculate(op byte, a, b value) value {
	if (op == '/' || op == '%') && b.kind != large && b.float() == 0 {
		return e.wrong("division by zero")
	}
	if !a.isWhole() || !b.isWhole() {
		if e.grammar == Payload {
			return e.finite(calculateDecimals(op, a.float(), b.float()))
		}
		return e.finite(calculateFloats(op, a.float(), b.float()))
	}
	// The float estimates whether the result fits.
	if a.kind == integer && b.kind == integer && (op == '%' || math.Abs(calculateFloats(op, a.float(), b.float())) < 1<<62) {
		if op == '%' {
			return integerOf(a.n % b.n)
		}
		return integerOf(apply(op, a.n, b.n))
	}
	return e.whole(bigOperators[op](new(big.Int), a.big(), b.big()))
}

var bigOperators = map[byte]func(z, x, y *big.Int) *big.Int{
	'+': (*big.Int).Add, '-': (*big.Int).Sub, '*': (*big.Int).Mul, '/': (*big.Int).Quo, '%': (*big.Int).Rem,
}

func apply[T int64 | float64](op byte, x, y T) T {
	switch op {
	case '+':
		return x + y
	case '-':
		return x - y
	case '*':
		return x * y
	}
	return x / y
}

func calculateFloats(op byte, x, y float64) float64 {
	if op == '%' {
		return math.Mod(x, y)
	}
	return apply(op, x, y)
}

// calculateDecimals gives what decimal arithmetic gives, such as 0.3 for 0.1 + 0.2, as long as the digits fit into a float: it
// calculates with integers and moves the point afterwards.
func calculateDecimals(op byte, x, y float64) float64 {
	scaleX, scaleY := scaleOf(x), scaleOf(y)
	scale := scaleX * scaleY
	if op != '*' {
		scale = max(scaleX, scaleY)
		scaleX, scaleY = scale, scale
	}
	m, n := math.Round(x*scaleX), math.Round(y*scaleY)
	result := calculateFloats(op, m, n)
	switch {
	case !(max(math.Abs(m), math.Abs(n), math.Abs(result)) < maxDecimal && scale <= 1e22): // also for NaN
		return calculateFloats(op, x, y)
	case op == '/':
		return result
	}
	return result / scale
}

// maxDecimal is the bound below which a decimal's digits survive in a float.
const maxDecimal = 1e15

// scaleOf returns the least power of ten that makes an integer of a short decimal, and NaN for another float.
func scaleOf(f float64) float64 {
	for scale := 1.0; scale <= maxDecimal; scale *= 10 {
		if math.Round(f*scale)/scale == f {
			return scale
		}
	}
	return math.NaN()
}
