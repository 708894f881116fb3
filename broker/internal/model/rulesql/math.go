package rulesql

import (
	"bytes"
	"math"
	"math/big"
	"strconv"
)

func ofFloat(f func(float64) float64) function {
	return function{"n", func(e *Evaluator, a []value) value { return e.finite(f(a[0].float())) }}
}

func ofFloats(f func(x, y float64) float64) function {
	return function{"nn", func(e *Evaluator, a []value) value { return e.finite(f(a[0].float(), a[1].float())) }}
}

func rounding(round func(float64) float64) function {
	return function{"n", func(e *Evaluator, a []value) value { return e.rounded(a[0], round) }}
}

// log10 is exact for powers of ten, unlike math.Log10.
func log10(x float64) float64 {
	y := math.Log10(x)
	if n := math.Round(y); math.Abs(n) <= 308 && math.Pow10(int(n)) == x {
		return n
	}
	return y
}

func absolute(e *Evaluator, a []value) value {
	if a[0].float() < 0 {
		return e.calculate('*', integerOf(-1), a[0])
	}
	return a[0]
}

func remainder(e *Evaluator, a []value) value { return e.calculate('%', a[0], a[1]) }

// truncate cuts the decimal digits of a number, so that 4.35 stays 4.35 although its float is less.
func truncate(e *Evaluator, a []value) value {
	if a[0].kind != float {
		return a[0]
	}
	digits := e.close(strconv.AppendFloat(e.open(), a[0].float(), 'f', -1, 64))
	if point := bytes.IndexByte(digits, '.'); point >= 0 && a[1].n <= 0 {
		digits = digits[:point]
	} else if point >= 0 {
		digits = digits[:min(int64(len(digits)), int64(point)+1+min(a[1].n, 34))]
	}
	return e.toNumber(textOf(digits))
}

func toBool(e *Evaluator, a []value) value {
	switch v := a[0]; {
	case v.kind == boolean:
		return v
	case v.is("true"), v.is("false"):
		return booleanOf(v.is("true"))
	case v.isNumber() && (v.float() == 0 || v.float() == 1):
		return booleanOf(v.float() == 1)
	}
	return e.wrong("needs true, false, 1 or 0")
}

func toInt(e *Evaluator, a []value) value {
	if v := castInteger(e, a[0]); v.kind != undefined {
		return v
	}
	return e.wrong("cannot make a number of %v", a[0].kind)
}

func toFloat(e *Evaluator, a []value) value {
	v := e.toNumber(a[0])
	if v.kind == undefined {
		return e.wrong("cannot make a number of %v", a[0].kind)
	}
	if a[0] = e.finite(v.float()); len(a) == 1 {
		return a[0]
	}
	return floatOf(e.toNumber(floatToString(e, a)).float())
}

const maxDecimals = 253

func floatToString(e *Evaluator, a []value) value {
	if a[1].n < 0 || a[1].n > maxDecimals {
		return e.wrong("needs 0 to %d decimals", maxDecimals)
	}
	return e.fixed(a[0].float(), int(a[1].n))
}

func bitwise(small func(x, y int64) int64, other func(z, x, y *big.Int) *big.Int) function {
	return function{"ww", func(e *Evaluator, a []value) value {
		if a[0].kind == integer && a[1].kind == integer {
			return integerOf(small(a[0].n, a[1].n))
		}
		return e.whole(other(new(big.Int), a[0].big(), a[1].big()))
	}}
}

// invertDigits inverts the binary digits that a number has, as in AWS's manual: 1101 gives 10. A negative number has all.
func invertDigits(e *Evaluator, a []value) value {
	n := a[0].big()
	ones := big.NewInt(-1)
	if n.Sign() >= 0 {
		ones.Not(ones.Lsh(ones, uint(max(n.BitLen(), 1))))
	}
	return e.whole(n.Xor(n, ones))
}

// shifting makes a shift to the left for the direction 1, and to the right for -1.
func shifting(direction int64) function {
	const beyondAll = 4 * MaxDigits // bits
	return function{"wi", func(e *Evaluator, a []value) value {
		n, left := a[0].big(), direction*max(-beyondAll, min(a[1].n, beyondAll))
		if left < 0 {
			return e.whole(n.Rsh(n, uint(-left)))
		}
		return e.whole(n.Lsh(n, uint(left)))
	}}
}

// subbits reads bits, which count from 1, as an integer, a float or bytes.
func subbits(e *Evaluator, a []value) value {
	data, start, n := a[0].bytes(), int64(0), a[1].n
	if len(a) > 2 {
		start, n = a[1].n-1, a[2].n
	}
	if start < 0 || start >= 8*int64(len(data)) {
		return value{}
	}
	if rest := 8*int64(len(data)) - start; n < 0 || n > rest {
		n = rest
	}
	read := func(from, count int64) (bits uint64) {
		for i := start + from; i < start+from+count; i++ {
			bits = bits<<1 | uint64(data[i/8]>>(7-i%8)&1)
		}
		return bits
	}
	const asInteger, asFloat, asBytes = 0, 1, 2
	form := e.option(a, 3, "integer", "float", "bits")
	signed, little := e.option(a, 4, "unsigned", "signed") == 1, e.option(a, 5, "big", "little") == 1
	if form == asBytes && n%8 == 0 && e.spend(int(n)) {
		out := e.open()
		for i := int64(0); i < n; i += 8 {
			out = append(out, byte(read(i, 8)))
		}
		return textOf(e.close(out))
	}
	if form == asBytes || n > 64 || form == asFloat && n != 16 && n != 32 && n != 64 {
		return e.wrong("needs at most 64 bits for an integer, 16, 32 or 64 for a float, and whole bytes for bits")
	}
	bits := read(0, n)
	if little {
		bits = 0
		for i := int64(0); i < n; i += 8 {
			bits |= read(i, min(8, n-i)) << i
		}
	}
	switch {
	case form != asInteger:
		return e.finite(floatOfBits(bits, n))
	case signed:
		return integerOf(int64(bits<<(64-n)) >> (64 - n))
	case bits > math.MaxInt64:
		return e.whole(new(big.Int).SetUint64(bits))
	}
	return integerOf(int64(bits))
}

// floatOfBits reads a binary16, binary32 or binary64 of IEEE 754.
func floatOfBits(bits uint64, size int64) float64 {
	switch size {
	case 64:
		return math.Float64frombits(bits)
	case 32:
		return float64(math.Float32frombits(uint32(bits)))
	}
	sign, exponent, fraction := 1-2*float64(bits>>15), int(bits>>10&31), float64(bits&1023)
	switch exponent {
	case 0:
		return sign * math.Ldexp(fraction, -24)
	case 31:
		return math.NaN()
	}
	return sign * math.Ldexp(1024+fraction, exponent-25)
}
