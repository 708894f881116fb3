package v1

import (
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Duration is a length of time such as 90s, 1h30m or 7d. A day has 24 hours.
// +kubebuilder:validation:MaxLength=32
// +kubebuilder:validation:Pattern=`^([0-9]{1,5}d)?([0-9]{1,6}h)?([0-9]{1,7}m)?([0-9]{1,9}s)?$`
type Duration string

// Parse returns the length of time. The rules of the CRDs compute it in the same way.
func (d Duration) Parse() (time.Duration, error) {
	text := string(d)
	if days, rest, ok := strings.Cut(text, "d"); ok {
		const hoursPerDay = 24
		if n, err := strconv.ParseUint(days, 10, 32); err == nil {
			text = fmt.Sprintf("%dh0s%s", n*hoursPerDay, rest)
		}
	}
	length, err := time.ParseDuration(text)
	if err != nil {
		return 0, fmt.Errorf("%q is not a duration such as 90s, 1h30m or 7d", d)
	}
	return length, nil
}

// ProgressDeadline returns how long a broker, and an object in it, may wait before it is Stalled. The broker may be nil.
func (b *MessageBroker) ProgressDeadline() time.Duration {
	if b != nil {
		if deadline, err := b.Spec.ProgressDeadline.Parse(); err == nil && deadline > 0 {
			return deadline
		}
	}
	return 10 * time.Minute // as for a Deployment
}
