//go:build !linux

package sysmon

import (
	"errors"
	"time"
)

func slack() time.Duration              { return 0 }
func setSlack(time.Duration)            {}
func setSlackOfAll(time.Duration) error { return errors.ErrUnsupported }
