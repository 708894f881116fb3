package rulesql

import (
	"bytes"
	"crypto/md5"
	"crypto/sha1"
	"crypto/sha256"
	"crypto/sha512"
	"maps"
	"math"
	"math/big"
	"math/rand/v2"
	"unicode"
	"unicode/utf8"
)

// functions are those of each grammar, by their names in lower case.
var functions = [...]map[string]function{Message: withCommon(messageFunctions), Payload: withCommon(payloadFunctions)}

func withCommon(own map[string]function) map[string]function {
	all := maps.Clone(commonFunctions)
	maps.Copy(all, own)
	return all
}

var commonFunctions = map[string]function{
	"abs": {"n", absolute}, "ceil": rounding(math.Ceil), "floor": rounding(math.Floor), "round": rounding(math.Round),
	"sqrt": ofFloat(math.Sqrt), "exp": ofFloat(math.Exp), "power": ofFloats(math.Pow),
	"sin": ofFloat(math.Sin), "cos": ofFloat(math.Cos), "tan": ofFloat(math.Tan),
	"asin": ofFloat(math.Asin), "acos": ofFloat(math.Acos), "atan": ofFloat(math.Atan),
	"sinh": ofFloat(math.Sinh), "cosh": ofFloat(math.Cosh), "tanh": ofFloat(math.Tanh),

	"bitand": bitwise(func(x, y int64) int64 { return x & y }, (*big.Int).And),
	"bitor":  bitwise(func(x, y int64) int64 { return x | y }, (*big.Int).Or),
	"bitxor": bitwise(func(x, y int64) int64 { return x ^ y }, (*big.Int).Xor),

	"lower": mapping(unicode.ToLower), "upper": mapping(unicode.ToUpper),
	"trim": trimming(bytes.TrimFunc), "ltrim": trimming(bytes.TrimLeftFunc), "rtrim": trimming(bytes.TrimRightFunc),

	"md5": digest(md5.New), "sha256": digest(sha256.New),

	"topic": {"|i", topicLevel},
}

var messageFunctions = map[string]function{
	"asinh": ofFloat(math.Asinh), "acosh": ofFloat(math.Acosh), "atanh": ofFloat(math.Atanh),
	"log": ofFloat(math.Log), "log2": ofFloat(math.Log2), "log10": ofFloat(log10), "fmod": ofFloats(math.Mod), "random": {"", random},

	"is_null": isOneOf(undefined), "is_not_null": isNoneOf(undefined),
	"is_null_var": isOneOf(undefined, null), "is_not_null_var": isNoneOf(undefined, null),
	"is_str": isOneOf(text), "is_bool": isOneOf(boolean), "is_int": isOneOf(integer, large), "is_float": isOneOf(float),
	"is_num": isOneOf(integer, large, float), "is_map": isOneOf(dictionary), "is_array": isOneOf(array),
	"coalesce":    firstThat(func(v value) bool { return v.kind != undefined }),
	"coalesce_ne": firstThat(func(v value) bool { return v.kind != undefined && !v.is("") }),

	"str": {"t", itself}, "str_utf8": {"t", itself}, "map": {"o", itself},
	"bool": {"v", toBool}, "int": {"v", toInt}, "float": {"v|vi", toFloat}, "float2str": {"ni", floatToString},

	"ascii": {"s", firstCode}, "concat": {"ttt*", concatenate}, "find": {"ss|sss", find}, "join_to_string": {"a|sa", joinToString},
	"pad": {"si|sis|siss", pad}, "replace": {"sss|ssss", replace}, "reverse": {"s", reverse}, "split": {"ss|sss", split},
	"sprintf": {"sv*", sprintf}, "strlen": measure(utf8.RuneCount), "substr": {"si|sii", substr}, "tokens": {"ss|sss", tokens},
	"unescape":    {"s", unescape},
	"rm_prefix":   {"ss", func(_ *Evaluator, a []value) value { return textOf(bytes.TrimPrefix(a[0].bytes(), a[1].bytes())) }},
	"regex_match": {"sr", matches}, "regex_replace": {"srs", replaceMatches}, "regex_extract": {"sr", groups},

	"map_new": {"", func(e *Evaluator, _ []value) value { return e.end(e.begin('{')) }},
	"map_get": {"so|sov", getAt(dottedPath)}, "map_put": {"svo", putAt(dottedPath)},
	"mget": {"vo|vov", getAt(listedPath)}, "mput": {"vvo", putAt(listedPath)},
	"map_keys":       overMembers(func(e *Evaluator, out, name []byte, _ value) []byte { return e.add(out, textOf(name)) }),
	"map_values":     overMembers(func(e *Evaluator, out, _ []byte, v value) []byte { return e.add(out, v) }),
	"map_to_entries": overMembers((*Evaluator).addEntry),
	"map_size":       {"o", mapSize},

	"contains": {"va", func(e *Evaluator, a []value) value { return booleanOf(e.contains(a[1], a[0])) }},
	"first":    {"a", func(e *Evaluator, a []value) value { return e.nth(a[0], 1) }},
	"last":     {"a", func(e *Evaluator, a []value) value { return e.nth(a[0], e.length(a[0])) }},
	"nth":      {"ia", func(e *Evaluator, a []value) value { return e.nth(a[1], a[0].n) }},
	"length":   {"a", func(e *Evaluator, a []value) value { return integerOf(e.length(a[0])) }},
	"sublist":  {"ia|iia", sublist},

	"bitnot": {"w", func(e *Evaluator, a []value) value { return e.calculate('-', integerOf(-1), a[0]) }},
	"bitsl":  shifting(1), "bitsr": shifting(-1), "subbits": {"si|sii|siis|siiss|siisss", subbits},
	"bitsize": measure(func(b []byte) int { return 8 * len(b) }), "bytesize": measure(byteCount),

	"sha":           digest(sha1.New),
	"base64_encode": {"s", encodeBase64}, "base64_decode": {"s", decodeBase64},
	"bin2hexstr": {"s", func(e *Evaluator, a []value) value { return e.hex(a[0].bytes(), upperDigits) }}, "hexstr2bin": {"s", decodeHex},
	"json_encode": {"v", encodeJSON}, "json_decode": {"t", decodeJSON},
	"uuid_v4":           input(func(e *Evaluator) value { return e.hyphenated(e.randomUUID()) }),
	"uuid_v4_no_hyphen": input(func(e *Evaluator) value { return e.hex(e.randomUUID(), lowerDigits) }),

	"now_timestamp": {"|s", nowTimestamp}, "now_rfc3339": {"|s", nowRFC3339},
	"unix_ts_to_rfc3339": {"i|is", unixToRFC3339}, "rfc3339_to_unix_ts": {"s|ss", rfc3339ToUnix},
	"format_date": {"svs|svsi", formatDate}, "date_to_unix_ts": {"sss|svss", dateToUnix},
	"timezone_to_offset_seconds": {"v", offsetSeconds}, "timezone_to_second": {"v", offsetSeconds},

	"clientid": input((*Evaluator).clientID), "username": input((*Evaluator).user), "peerhost": input((*Evaluator).host),
	"qos": input((*Evaluator).qos),
}

var payloadFunctions = map[string]function{
	"atan2": ofFloats(math.Atan2), "ln": ofFloat(math.Log), "log": ofFloat(log10), "rand": {"", random},
	"mod": {"nn", remainder}, "remainder": {"nn", remainder}, "trunc": {"ni", truncate}, "bitnot": {"w", invertDigits},
	"sign": {"n", func(e *Evaluator, a []value) value { return countOf(e.compareNumbers(a[0], integerOf(0))) }},

	"isnull": isOneOf(null), "isundefined": isOneOf(undefined),
	"nanvl":          firstThat(func(v value) bool { return !v.isAbsent() }),
	"get_or_default": firstThat(func(v value) bool { return !v.isAbsent() }),

	"chr": {"i", character}, "concat": {"v*", concatenateAny}, "indexof": {"ss", indexOf}, "replace": {"sss", replace},
	"length": measure(utf8.RuneCount), "numbytes": measure(byteCount), "substring": {"si|sii", substring},
	"lpad":           {"si", func(e *Evaluator, a []value) value { return e.padded(a[0].bytes(), blank, min(a[1].n, maxBlanks), 0) }},
	"rpad":           {"si", func(e *Evaluator, a []value) value { return e.padded(a[0].bytes(), blank, 0, min(a[1].n, maxBlanks)) }},
	"startswith":     {"ss", func(_ *Evaluator, a []value) value { return booleanOf(bytes.HasPrefix(a[0].bytes(), a[1].bytes())) }},
	"endswith":       {"ss", func(_ *Evaluator, a []value) value { return booleanOf(bytes.HasSuffix(a[0].bytes(), a[1].bytes())) }},
	"regexp_matches": {"sr", matches}, "regexp_replace": {"srs", replaceMatches}, "regexp_substr": {"sr", firstMatch},

	"get":       {"vv", func(e *Evaluator, a []value) value { return e.get(a[0], a[1]) }},
	"transform": {"soa", transform},

	"sha1": digest(sha1.New), "sha224": digest(sha256.New224), "sha384": digest(sha512.New384), "sha512": digest(sha512.New),
	"encode": {"ss", encodeBase64}, "decode": {"ss", decodeDocument},
	"newuuid": input(func(e *Evaluator) value { return e.hyphenated(e.randomUUID()) }),

	"timestamp":  input(func(e *Evaluator) value { return integerOf(e.in.Now) }),
	"parse_time": {"si|sis", formatTime}, "time_to_epoch": {"ss", timeToEpoch},

	"clientid": input(func(e *Evaluator) value {
		if v := e.clientID(); v.kind != undefined {
			return v
		}
		return stringOf("n/a")
	}),
	"principal": input((*Evaluator).credential), "sourceip": input((*Evaluator).host),
	"accountid":           input(func(e *Evaluator) value { return optional(e.in.Account) }),
	"traceid":             input(func(e *Evaluator) value { return e.hyphenated(e.messageID()) }),
	"sql_version":         input(func(*Evaluator) value { return stringOf("2016-03-23") }),
	"get_user_properties": {"|s", getUserProperties}, "get_mqtt_property": {"s", getMQTTProperty},
}

// input makes a function without arguments.
func input(read func(*Evaluator) value) function {
	return function{"", func(e *Evaluator, _ []value) value { return read(e) }}
}

func itself(_ *Evaluator, a []value) value { return a[0] }
func random(*Evaluator, []value) value     { return floatOf(rand.Float64()) }

func isOneOf(kinds ...kind) function {
	var set uint
	for _, k := range kinds {
		set |= 1 << k
	}
	return function{"v", func(_ *Evaluator, a []value) value { return booleanOf(set&(1<<a[0].kind) != 0) }}
}

func isNoneOf(kinds ...kind) function {
	is := isOneOf(kinds...).apply
	return function{"v", func(e *Evaluator, a []value) value { return booleanOf(!is(e, a).isTrue()) }}
}

// firstThat makes a function that returns its first argument if that is usable, and otherwise its second.
func firstThat(usable func(value) bool) function {
	return function{"vv", func(_ *Evaluator, a []value) value {
		if usable(a[0]) {
			return a[0]
		}
		return a[1]
	}}
}

// topicLevel returns the topic, or its level with a number from 1.
func topicLevel(e *Evaluator, a []value) value {
	name := e.topic()
	if !e.spend(len(e.in.Topic)) || len(a) == 0 || name.kind == undefined {
		return name
	}
	n := a[0].n
	for level := range bytes.SplitSeq(name.bytes(), []byte("/")) {
		if n--; n == 0 {
			return textOf(level)
		}
	}
	return e.wrong("the topic has no level %d", a[0].n)
}
