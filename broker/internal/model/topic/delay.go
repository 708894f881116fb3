package topic

import (
	"errors"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// DelayPrefix begins the topics of delayed messages: $delayed/SECONDS/TOPIC.
const DelayPrefix = "$delayed/"

// maxDelay is in seconds: the most that 32 bits of milliseconds hold.
const maxDelay = 4294967

// CutDelay returns the delay of a message to a topic, and the topic that it then goes to.
func CutDelay(name string) (wait time.Duration, rest string, err error) {
	rest, ok := strings.CutPrefix(name, DelayPrefix)
	if !ok {
		return 0, name, nil
	}
	digits, rest, _ := strings.Cut(rest, "/")
	seconds, err := strconv.ParseUint(digits, 10, 32)
	switch {
	case err != nil || seconds > maxDelay:
		err = fmt.Errorf("a delay is %s, SECONDS, / and a topic, where SECONDS are from 0 to %d", DelayPrefix, maxDelay)
	case rest == "":
		err = fmt.Errorf("there is no topic after %s%s/", DelayPrefix, digits)
	case strings.HasPrefix(rest, DelayPrefix):
		err = errors.New("a delay cannot be delayed")
	default:
		return time.Duration(seconds) * time.Second, rest, nil
	}
	return 0, name, err
}
