package v1

import (
	"bytes"
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"k8s.io/apimachinery/pkg/api/resource"
	kubejson "k8s.io/apimachinery/pkg/util/json"
)

// A manifest may have text such as 1Gi or 7d where the Go type has an integer or a metav1.Duration. The structs that enclose such
// fields rewrite the text before they decode it. Whatever a CRD admits must decode, because an object that does not is not
// reconciled. hack/crd derives the schemas from UnitOf and Unit.Pattern.

// A Unit is what an integer field counts.
// +kubebuilder:object:generate=false
type Unit int

// The units.
const (
	NoUnit Unit = iota
	Bytes
	Seconds
	Millis
)

// UnitOf returns the unit with which the name of a field ends.
func UnitOf(field string) Unit {
	switch {
	case strings.HasSuffix(field, "Bytes"), strings.HasSuffix(field, "BytesPerSecond"), field == "bytesPerSecond":
		return Bytes
	case strings.HasSuffix(field, "Seconds"):
		return Seconds
	case strings.HasSuffix(field, "Millis"):
		return Millis
	}
	return NoUnit
}

// patterns admit no fraction of a unit without a suffix, and no size beyond an int64.
var patterns = map[Unit]*regexp.Regexp{
	Bytes:   regexp.MustCompile(`^(\d{1,18}|\d{1,6}(\.\d{1,3})?([kMGT]|[KMGT]i))$`),
	Seconds: regexp.MustCompile(`^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?$`),
	Millis:  regexp.MustCompile(`^(\d{1,5}d)?(\d+h)?(\d+m)?(\d+s)?(\d+ms)?$`),
}

// Pattern returns the regular expression for the text that may stand for a number of the unit.
func (u Unit) Pattern() string { return patterns[u].String() }

// Parse returns the number of units in a text. A size such as 1.1Ki is rounded up to whole bytes, as in Kubernetes.
func (u Unit) Parse(text string) (int64, error) {
	matches := patterns[u].MatchString(text)
	if u == Bytes {
		if !matches {
			return 0, fmt.Errorf("%q is not a size in whole bytes, such as 512Mi or 1Gi", text)
		}
		size, err := resource.ParseQuantity(text)
		return size.Value(), err
	}
	length, err := Duration(text).Parse()
	step, name := time.Second, "seconds"
	if u == Millis {
		step, name = time.Millisecond, "milliseconds"
	}
	if err != nil || !matches {
		return 0, fmt.Errorf("%q is not a duration in whole %s, such as 90s, 1h30m or 7d", text, name)
	}
	return int64(length / step), nil
}

// A UnitDecoder is a struct that accepts sizes and durations as text.
// +kubebuilder:object:generate=false
type UnitDecoder interface {
	// UnmarshalWith is UnmarshalJSON with another decoder, such as a decoder that refuses unknown fields.
	UnmarshalWith(data []byte, unmarshal func([]byte, any) error) error
}

// UnmarshalJSON accepts sizes and durations as text.
func (s *QueueSpec) UnmarshalJSON(data []byte) error {
	return s.UnmarshalWith(data, kubejson.Unmarshal)
}

// UnmarshalWith implements UnitDecoder.
func (s *QueueSpec) UnmarshalWith(data []byte, unmarshal func([]byte, any) error) error {
	type plain QueueSpec
	return decodeUnits(data, (*plain)(s), unmarshal)
}

// UnmarshalJSON accepts sizes and durations as text.
func (s *TopicPolicySpec) UnmarshalJSON(data []byte) error {
	return s.UnmarshalWith(data, kubejson.Unmarshal)
}

// UnmarshalWith implements UnitDecoder.
func (s *TopicPolicySpec) UnmarshalWith(data []byte, unmarshal func([]byte, any) error) error {
	type plain TopicPolicySpec
	return decodeUnits(data, (*plain)(s), unmarshal)
}

// UnmarshalJSON accepts sizes and durations as text.
func (s *LinkSpec) UnmarshalJSON(data []byte) error { return s.UnmarshalWith(data, kubejson.Unmarshal) }

// UnmarshalWith implements UnitDecoder.
func (s *LinkSpec) UnmarshalWith(data []byte, unmarshal func([]byte, any) error) error {
	type plain LinkSpec
	return decodeUnits(data, (*plain)(s), unmarshal)
}

// UnmarshalJSON accepts sizes and durations as text.
func (s *UserSpec) UnmarshalJSON(data []byte) error { return s.UnmarshalWith(data, kubejson.Unmarshal) }

// UnmarshalWith implements UnitDecoder.
func (s *UserSpec) UnmarshalWith(data []byte, unmarshal func([]byte, any) error) error {
	type plain UserSpec
	return decodeUnits(data, (*plain)(s), unmarshal)
}

// UnmarshalJSON accepts durations as text.
func (t *ProbeTiming) UnmarshalJSON(data []byte) error {
	type plain ProbeTiming
	return decodeUnits(data, (*plain)(t), kubejson.Unmarshal)
}

// UnmarshalJSON accepts sizes and durations as text, also in Additional.
func (c *Configuration) UnmarshalJSON(data []byte) error {
	type plain Configuration
	data, err := normalized(data)
	if err != nil {
		return err
	}
	return kubejson.Unmarshal(data, (*plain)(c))
}

// decodeUnits first tries the data as they are, which spares most objects the rewriting.
func decodeUnits(data []byte, into any, unmarshal func([]byte, any) error) error {
	if unmarshal(data, into) == nil {
		return nil
	}
	data, err := normalized(data)
	if err != nil {
		return err
	}
	return unmarshal(data, into)
}

// normalized returns a JSON object with its sizes and durations in the form that their Go types decode.
func normalized(data []byte) ([]byte, error) {
	var fields map[string]any
	decoder := json.NewDecoder(bytes.NewReader(data))
	decoder.UseNumber()
	if err := decoder.Decode(&fields); err != nil {
		return nil, err
	}
	if err := normalize(fields); err != nil {
		return nil, err
	}
	return json.Marshal(fields)
}

// userMaps are the fields whose keys the user chooses.
var userMaps = []string{"arguments", "queueArguments", "consumerArguments", "headers", "properties"}

// normalize rewrites every field that it can, and returns the error of another field if there is one.
func normalize(fields map[string]any) (failed error) {
	for name, value := range fields {
		switch value := value.(type) {
		case string:
			if normal, err := normalValue(name, value); err != nil {
				failed = fmt.Errorf("%s: %w", name, err)
			} else {
				fields[name] = normal
			}
		case map[string]any:
			if slices.Contains(userMaps, name) {
				continue
			}
			// No schema checks additional. Its wrong values stay, and the operator reports them in the status.
			if err := normalize(value); err != nil && name != "additional" {
				failed = err
			}
		}
	}
	return failed
}

func normalValue(field, text string) (any, error) {
	if unit := UnitOf(field); unit != NoUnit {
		return unit.Parse(text)
	}
	switch field {
	case "messageTTL", "expires", "rotationOverlap", "lockDuration", "duplicateWindow", "minDelay", "maxDelay": // of the type metav1.Duration
		length, err := Duration(text).Parse()
		return length.String(), err
	}
	return text, nil
}
