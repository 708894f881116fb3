package mapping

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"unicode/utf8"

	"github.com/turnstone-mq/turnstone/broker/amqp10/frame"
	"github.com/turnstone-mq/turnstone/broker/openwire/command"
)

const contentTypeOfObjects = "application/x-java-serialized-object"

// FromOpenWire converts messages of OpenWire to the encoding of AMQP 1.0. It only appends to the buffers that it gets, and may leave
// unused bytes in them. The caller scans the result, which checks what this type does not.
type FromOpenWire struct {
	User  string // of the connection
	Depth int    // of maps and lists inside one another
}

// AppendProperties appends the sections before the body, and also returns them by themselves. ReplyTo is an address.
func (f FromOpenWire) AppendProperties(dst []byte, w *command.Message, replyTo []byte) (_, sections []byte, err error) {
	p := frame.Properties{Subject: command.UTF8(w.Subject), ReplyTo: replyTo, GroupID: command.UTF8(w.Group)}
	if w.ID.Producer.Type != 0 {
		at := len(dst)
		dst = w.ID.AppendText(dst)
		dst, p.MessageID = appendID(dst, dst[at:])
	}
	if w.CorrelationID != nil {
		dst, p.CorrelationID = appendID(dst, w.CorrelationID)
	}
	if w.Expiration > 0 {
		p.AbsoluteExpiryTime = frame.Some(w.Expiration)
	}
	if w.Timestamp != 0 {
		p.CreationTime = frame.Some(w.Timestamp)
	}
	if w.GroupSequence != 0 {
		p.GroupSequence = frame.Some(uint32(w.GroupSequence))
	}
	at := len(dst)
	dst, annotations, err := f.appendEntries(dst, w.Properties)
	if err != nil {
		return dst, nil, fmt.Errorf("properties: %w", err)
	}
	if user := command.UTF8(w.UserID); string(user) == f.User { // a message that is sent on has the name of its first sender
		p.UserID = user
	}
	application := frame.Map(dst[at:])
	if kind, needed := kindOf(w); needed {
		annotations = frame.AppendByte(frame.AppendSymbol(annotations, annotationKind), kind)
	}
	if w.Type == command.TypeTextMessage && !isNullText(w.Content) && !command.IsModified(w.Content[4:]) {
		annotations = frame.AppendBool(frame.AppendSymbol(annotations, annotationVerbatim), true)
	}
	if w.Type == command.TypeObjectMessage {
		p.ContentType = []byte(contentTypeOfObjects)
	}
	if at = len(dst); len(annotations) > 0 {
		dst = frame.AppendMapSection(dst, frame.CodeMessageAnnotations, annotations)
	}
	if dst = p.Append(dst); len(application) > 0 {
		dst = frame.AppendMapSection(dst, frame.CodeApplicationProperties, application)
	}
	return dst, dst[at:], nil
}

func appendID(dst, text []byte) ([]byte, frame.Value) {
	at := len(dst)
	dst = frame.AppendString(dst, command.UTF8(text))
	return dst, valueOf(dst[at:])
}

// kindOf returns the annotationKind of a message whose body is data, but no array of bytes.
func kindOf(w *command.Message) (kind int8, needed bool) {
	switch w.Type {
	case command.TypeObjectMessage:
		return kindObject, true
	case command.TypeTextMessage:
		return kindText, isNullText(w.Content)
	}
	return kindPlain, w.Type == command.TypeMessage
}

func isNullText(content []byte) bool {
	return len(content) < 4 || int32(binary.BigEndian.Uint32(content)) < 0
}

// appendEntries appends the application properties without their section. Maps and lists cannot be among them, and become annotations.
func (f FromOpenWire) appendEntries(dst, properties []byte) (_ []byte, annotations frame.Map, err error) {
	if len(properties) == 0 {
		return dst, nil, nil
	}
	r := command.NewValues(properties)
	for n := r.Count(); n > 0 && err == nil; n-- {
		name, v := command.UTF8(r.Name()), r.Next()
		switch {
		case v.Kind != command.Map && v.Kind != command.List:
			dst = appendSimple(frame.AppendString(dst, name), v)
		case !isASCII(name) || bytes.HasPrefix(name, []byte("x-")) || string(name) == headerCC: // such a name could route the message
			err = fmt.Errorf("%.80q is a map or a list, whose name must be ASCII, and neither CC nor begin with x-", name)
		default:
			annotations, err = appendNested(frame.AppendSymbol(annotations, name), &r, v, f.Depth-1)
		}
	}
	return dst, annotations, errors.Join(err, r.Err())
}

// AppendBody appends the body of a message that is not compressed.
func (f FromOpenWire) AppendBody(dst []byte, w *command.Message) ([]byte, error) {
	r := command.NewValues(w.Content)
	switch w.Type {
	case command.TypeTextMessage:
		if isNullText(w.Content) {
			return frame.AppendData(dst, nil), nil
		}
		text := w.Content[4:]
		if int(binary.BigEndian.Uint32(w.Content)) != len(text) {
			return dst, errors.New("text has another length than it says")
		}
		if !utf8.Valid(text) {
			if !command.IsModified(text) {
				return frame.AppendData(dst, text), nil
			}
			text = command.UTF8(text)
		}
		return append(frame.AppendTextHeader(dst, len(text)), text...), nil
	case command.TypeMapMessage:
		v := command.Value{Kind: command.Map}
		if r.More() {
			v.Bits = uint64(r.Count())
		}
		return appendNested(frame.AppendDescriptor(dst, frame.CodeValue), &r, v, f.Depth)
	case command.TypeStreamMessage:
		at := len(dst)
		for r.More() {
			var err error
			if dst, err = appendNested(dst, &r, r.Next(), f.Depth-1); err != nil {
				return dst, err
			}
		}
		end := len(dst)
		dst = frame.AppendSequence(dst, dst[at:])
		return append(dst[:at], dst[end:]...), r.Err()
	}
	return frame.AppendData(dst, w.Content), nil
}

// appendNested appends a value, and reads the entries or elements that belong to it.
func appendNested(dst []byte, r *command.Values, v command.Value, depth int) (_ []byte, err error) {
	switch {
	case v.Kind != command.Map && v.Kind != command.List:
		return appendSimple(dst, v), r.Err()
	case depth < 1:
		return dst, errors.New("maps and lists are nested deeper than limits.tableDepth")
	}
	at := len(dst)
	for range v.Bits {
		if v.Kind == command.Map {
			dst = frame.AppendString(dst, command.UTF8(r.Name()))
		}
		if dst, err = appendNested(dst, r, r.Next(), depth-1); err != nil {
			return dst, err
		}
	}
	end := len(dst)
	if v.Kind == command.Map {
		dst = frame.AppendMap(dst, dst[at:])
	} else {
		dst = frame.AppendList(dst, dst[at:])
	}
	return append(dst[:at], dst[end:]...), r.Err()
}

func appendSimple(dst []byte, v command.Value) []byte {
	switch v.Kind {
	case command.Boolean:
		return frame.AppendBool(dst, v.Bits != 0)
	case command.Byte:
		return frame.AppendByte(dst, int8(v.Bits))
	case command.Char:
		return frame.AppendChar(dst, []rune(string(rune(v.Bits)))[0]) // half a character becomes U+FFFD
	case command.Short:
		return frame.AppendShort(dst, int16(v.Bits))
	case command.Int:
		return frame.AppendInt(dst, int32(v.Bits))
	case command.Long:
		return frame.AppendLong(dst, int64(v.Bits))
	case command.Float:
		return frame.AppendFloat(dst, math.Float32frombits(uint32(v.Bits)))
	case command.Double:
		return frame.AppendDouble(dst, math.Float64frombits(v.Bits))
	case command.String:
		return frame.AppendString(dst, command.UTF8(v.Data))
	case command.Bytes:
		return frame.AppendBinary(dst, v.Data)
	}
	return frame.AppendNull(dst)
}
