package history

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/codec"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
)

// An ID names a point in its series, and is the point's place in the order of the series.
type ID struct {
	Millis int64  // the point's time, since 1970
	Number uint64 // counts the points of a series as they arrive, from 1
}

// The text of an ID has so many hexadecimal digits for each part.
const millisDigits, numberDigits = 11, 13

// endID is above the ids of all points, as the zero ID is below them.
var endID = ID{1<<(4*millisDigits) - 1, 1<<(4*numberDigits) - 1}

// Time returns the time of the point.
func (id ID) Time() time.Time { return time.UnixMilli(id.Millis).UTC() }

// String returns a text that sorts as the ids do.
func (id ID) String() string {
	return fmt.Sprintf("%0*x%0*x", millisDigits, id.Millis, numberDigits, id.Number)
}

// ParseID is the reverse of ID.String.
func ParseID(text string) (ID, error) {
	if len(text) == millisDigits+numberDigits {
		millis, noMillis := strconv.ParseUint(text[:millisDigits], 16, 4*millisDigits)
		number, noNumber := strconv.ParseUint(text[millisDigits:], 16, 4*numberDigits)
		if noMillis == nil && noNumber == nil && number > 0 {
			return ID{int64(millis), number}, nil
		}
	}
	return ID{}, errcode.Errorf(errcode.Invalid, "%.64q is not the id of a point", text)
}

func (id ID) compare(other ID) int {
	return cmp.Or(cmp.Compare(id.Millis, other.Millis), cmp.Compare(id.Number, other.Number))
}

func (id ID) isBefore(other ID) bool { return id.compare(other) < 0 }

// previous returns the highest id below one that is not zero.
func (id ID) previous() ID {
	if id.Number == 0 {
		return ID{id.Millis - 1, endID.Number}
	}
	return ID{id.Millis, id.Number - 1}
}

// mirrored reverses the order of ids.
func (id ID) mirrored() ID { return ID{endID.Millis - id.Millis, endID.Number - id.Number} }

func (id ID) append(dst []byte) []byte { return codec.AppendNumbers(dst, uint64(id.Millis), id.Number) }

func readID(in *codec.Reader) ID { return ID{int64(in.Uvarint()), in.Uvarint()} }

// A Point is a value at a time.
type Point struct {
	ID
	Value      string
	Attributes Attributes
}

// NewPoint returns a point for an append. The time may be zero.
func NewPoint(at time.Time, value string, attributes map[string]string) Point {
	p := Point{Value: value, Attributes: AttributesOf(attributes)}
	if !at.IsZero() {
		p.Millis = max(at.UnixMilli(), 1) // zero would mean the present
	}
	return p
}

// pointBytes is what a point counts beside its value and its attributes. Most points take less than that.
const pointBytes = 8

// Size returns what the point counts in Retention.MaxBytes.
func (p *Point) Size() int { return pointBytes + len(p.Value) + len(p.Attributes) }

func sizeOf(points []Point) (bytes int) {
	for i := range points {
		bytes += points[i].Size()
	}
	return bytes
}

// Check returns an error unless a series can have the value and the attributes.
func (p *Point) Check() error {
	switch {
	case len(p.Value) > MaxValueBytes:
		return errcode.Errorf(errcode.Invalid, "a value of %d bytes is larger than the limit of %d", len(p.Value), MaxValueBytes)
	case !utf8.ValidString(p.Value):
		return errcode.Errorf(errcode.Invalid, "a value must be text in UTF-8: encode other bytes, such as in Base64")
	case len(p.Attributes) > maxAttributeBytes:
		return errcode.Errorf(errcode.Invalid, "the attributes of a point can have at most %d bytes", maxAttributeBytes)
	}
	return nil
}

// Attributes are names with texts, such as a location. They are packed, so that reading a point does not build a map.
type Attributes string

// AttributesOf packs a map.
func AttributesOf(pairs map[string]string) Attributes {
	var packed []byte
	for _, name := range slices.Sorted(maps.Keys(pairs)) {
		packed = codec.AppendText(codec.AppendText(packed, name), pairs[name])
	}
	return Attributes(packed)
}

// Map is the reverse of AttributesOf. It returns nil for no attributes.
func (a Attributes) Map() map[string]string {
	if a == "" {
		return nil
	}
	pairs := make(map[string]string)
	for in := codec.NewReader([]byte(a), errMalformed); in.More(); {
		name := in.Text()
		pairs[name] = in.Text()
	}
	return pairs
}

var errMalformed = errors.New("its documents are malformed")

// appendPoints packs points that are in order. Each is: millis uvarint | number varint | value text | attributes text, with the two
// numbers as differences to the point before.
func appendPoints(dst []byte, points []Point) []byte {
	var before ID
	dst = binary.AppendUvarint(dst, uint64(len(points)))
	for _, p := range points {
		dst = binary.AppendVarint(binary.AppendUvarint(dst, uint64(p.Millis-before.Millis)), int64(p.Number-before.Number))
		dst, before = codec.AppendText(codec.AppendText(dst, p.Value), p.Attributes), p.ID
	}
	return dst
}

func readPoints(in *codec.Reader) []Point {
	const fields = 4
	var id ID
	points := make([]Point, in.Count(fields))
	for i := range points {
		id = ID{id.Millis + int64(in.Uvarint()), id.Number + uint64(in.Varint())}
		points[i] = Point{id, in.Text(), Attributes(in.Text())}
	}
	return points
}
