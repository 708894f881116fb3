package manage

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/turnstone-mq/turnstone/broker/object"
	"github.com/turnstone-mq/turnstone/internal/spec"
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

// parseInto returns the function of a flag that stores its parsed value.
func parseInto[T any](to *T, parse func(string) (T, error)) func(string) error {
	return func(s string) (err error) {
		*to, err = parse(s)
		return err
	}
}

// durationFlag returns the function of a flag for a duration that may begin with days of 24 hours.
func durationFlag(to *time.Duration) func(string) error { return parseInto(to, spec.ParseDuration) }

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

// settingsFlag is an argumentsFlag for the settings of queues, whose durations and sizes may have units. The prefix turns the name of a
// setting into the name of its argument.
type settingsFlag struct {
	argumentsFlag
	prefix string
}

func (f settingsFlag) Set(s string) error {
	if err := f.argumentsFlag.Set(s); err != nil {
		return err
	}
	for name, value := range *f.to {
		text, isText := value.(string)
		if unit := spec.UnitOfArgument(f.prefix + name); isText && unit != spec.NoUnit {
			amount, err := unit.Parse(text)
			if err != nil {
				return fmt.Errorf("%s: %w", name, err)
			}
			(*f.to)[name] = amount
		}
	}
	return nil
}
