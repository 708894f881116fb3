package stomp

import (
	"bytes"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/turnstone-mq/turnstone/broker/stomp/frame"
)

const allVersions = "1.0,1.1,1.2"

var errVersion = errors.New("supported versions are " + allVersions)

// minHeartbeat is the shortest time between heart-beats, in either direction.
const minHeartbeat = time.Second

func (c *connection) connect(f *frame.Frame) error {
	if c.connected {
		return errors.New("the client is connected already")
	}
	version, err := negotiate(f)
	if err != nil {
		return err
	}
	sends, wants, err := heartbeats(f)
	if err != nil {
		return err
	}
	if err := c.LogIn(string(f.Get("host")), string(f.Get("login")), string(f.Get("passcode"))); err != nil {
		return err
	}
	c.version, c.activeMQ, c.heartbeat = version, c.Host.Conventions().ActiveMQ, int32(sends/time.Second)
	c.decoder.Version, c.decoder.Lenient = version, c.activeMQ
	if id := f.Get("client-id"); len(id) > 0 && c.activeMQ { // RabbitMQ ignores it, so its clients may share one
		if err := c.ClaimID(string(id), ""); err != nil {
			return err
		}
	}
	c.Out.Append(func(dst []byte) []byte {
		dst = frame.AppendHeader(frame.AppendCommand(dst, "CONNECTED"), frame.V10, "version", version.String())
		dst = frame.AppendHeader(dst, frame.V10, "server", "Turnstone/"+c.endpoint.Version)
		dst = frame.AppendHeader(dst, frame.V10, "session", "session-"+strconv.FormatUint(c.Origin, 10))
		dst = frame.AppendHeader(dst, frame.V10, "heart-beat", fmt.Sprintf("%d,%d", wants.Milliseconds(), sends.Milliseconds()))
		return frame.AppendBody(dst, "")
	})
	c.connected = true
	if sends > 0 {
		sends = 2*sends + time.Second // browsers run the timers of hidden pages late
	}
	c.Begin(sends, wants)
	return nil
}

// negotiate returns the highest version that the client accepts.
func negotiate(f *frame.Frame) (frame.Version, error) {
	accepted, named := f.Lookup("accept-version")
	if !named {
		return frame.V10, nil
	}
	for _, v := range [...]frame.Version{frame.V12, frame.V11, frame.V10} {
		for text := range bytes.SplitSeq(accepted, []byte{','}) {
			if string(bytes.TrimSpace(text)) == v.String() {
				return v, nil
			}
		}
	}
	return 0, errVersion
}

// heartbeats returns how often the client sends heart-beats, and how often it wants them; zero is never.
func heartbeats(f *frame.Frame) (sends, wants time.Duration, err error) {
	header, ok := f.Lookup("heart-beat")
	if !ok {
		return 0, 0, nil
	}
	first, second, _ := bytes.Cut(header, []byte{','})
	var both [2]time.Duration
	for i, text := range [...][]byte{first, second} {
		ms, err := strconv.ParseUint(string(bytes.TrimSpace(text)), 10, 31)
		if err != nil {
			return 0, 0, fmt.Errorf("heart-beat %.40q is not two numbers of milliseconds, such as 10000,10000", header)
		}
		if ms > 0 {
			both[i] = max(time.Duration(ms)*time.Millisecond, minHeartbeat)
		}
	}
	return both[0], both[1], nil
}
