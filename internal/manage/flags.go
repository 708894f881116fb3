package manage

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/object"
)

// A Choice is the value of a flag with a fixed set of values.
type Choice[T ~string] struct {
	value   *T
	allowed []T
}

// OneOf returns a Choice that sets a variable.
func OneOf[T ~string](value *T, allowed ...T) Choice[T] { return Choice[T]{value, allowed} }

func (c Choice[T]) String() string { return string(*c.value) }
func (c Choice[T]) Type() string   { return "string" }

func (c Choice[T]) Set(s string) error {
	if !slices.Contains(c.allowed, T(s)) {
		return fmt.Errorf("want one of %s", strings.Join(c.Choices(), ", "))
	}
	*c.value = T(s)
	return nil
}

// Choices returns the allowed values.
func (c Choice[T]) Choices() (texts []string) {
	for _, v := range c.allowed {
		texts = append(texts, string(v))
	}
	return texts
}

// durationFlag is a duration that may begin with days of 24 hours. It has the syntax of v1alpha1.Duration.Parse, which the broker
// may not import.
type durationFlag struct{ to *time.Duration }

func (f durationFlag) String() string { return "" }
func (f durationFlag) Type() string   { return "duration" }

func (f durationFlag) Set(s string) (err error) {
	if days, rest, ok := strings.Cut(s, "d"); ok {
		const hoursPerDay = 24
		if n, err := strconv.ParseUint(days, 10, 32); err == nil {
			s = fmt.Sprintf("%dh0s%s", n*hoursPerDay, rest)
		}
	}
	if *f.to, err = time.ParseDuration(s); err != nil {
		return errors.New("want a duration such as 90s, 1h30m or 7d")
	}
	return nil
}

// argumentsFlag is a repeatable flag that takes NAME=VALUE or a JSON object. A value is JSON if it is valid as such, and
// otherwise text.
type argumentsFlag struct{ to *object.Arguments }

const argumentsHelp = " as `NAME=VALUE`, or several as a JSON object; repeatable"

func (f argumentsFlag) String() string { return "" }
func (f argumentsFlag) Type() string   { return "arguments" }

func (f argumentsFlag) Set(s string) error {
	text := []byte(s)
	if !strings.HasPrefix(strings.TrimSpace(s), "{") {
		name, value, ok := strings.Cut(s, "=")
		if !ok || name == "" {
			return errors.New("want NAME=VALUE or a JSON object")
		}
		var typed any = value
		if json.Valid([]byte(value)) {
			typed = json.RawMessage(value)
		}
		var err error
		if text, err = json.Marshal(map[string]any{name: typed}); err != nil {
			return err
		}
	}
	var parsed object.Arguments
	if err := json.Unmarshal(text, &parsed); err != nil {
		return err
	}
	for name, value := range parsed {
		f.add(name, value)
	}
	return nil
}

func (f argumentsFlag) add(name string, value any) {
	if *f.to == nil {
		*f.to = object.Arguments{}
	}
	(*f.to)[name] = value
}
