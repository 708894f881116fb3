package openwire

import (
	"bytes"
	"compress/zlib"
	"encoding/binary"
	"fmt"
	"io"
	"math"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/collector"
	"github.com/turnstone-mq/turnstone/broker/internal/platform/errcode"
	"github.com/turnstone-mq/turnstone/broker/openwire/command"
)

// An inflater reads compressed content twice: for its size, which needs no memory, and then for its bytes. The zero value is ready.
type inflater struct{ zlib io.ReadCloser }

// read passes at most a number of bytes of a message's content to a function.
func (f *inflater) read(m *command.Message, most int64, fn func(io.Reader) error) (err error) {
	const lengthBytes = 4
	packed, length := m.Content, int64(math.MaxInt64)
	if m.Type == command.TypeBytesMessage && len(packed) >= lengthBytes { // the Java client compresses its whole buffer
		packed, length = packed[lengthBytes:], int64(binary.BigEndian.Uint32(packed))
	}
	source := bytes.NewReader(packed)
	defer source.Reset(nil) // the inflater outlasts the read buffer
	if f.zlib == nil {
		f.zlib, err = zlib.NewReader(source)
	} else {
		err = f.zlib.(zlib.Resetter).Reset(source, nil)
	}
	if err == nil {
		err = fn(io.LimitReader(f.zlib, min(length, most)))
	}
	if err != nil {
		return fmt.Errorf("its compressed body: %w", err)
	}
	return nil
}

func (f *inflater) measure(m *command.Message, limit int64) (int, error) {
	var size int64
	err := f.read(m, limit+1, func(r io.Reader) (err error) {
		size, err = io.Copy(io.Discard, r)
		return err
	})
	if size > limit {
		return 0, errcode.Errorf(errcode.TooMany, "message has more than limits.messageBytes, which is %d, when it is not compressed", limit)
	}
	return int(size), err
}

func (f *inflater) inflate(m *command.Message, size int) error {
	return f.read(m, int64(size), func(r io.Reader) error {
		m.Content, m.Compressed = collector.Bytes(size)[:size], false
		_, err := io.ReadFull(r, m.Content)
		return err
	})
}
