package catalog

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// levelOf returns the lowest feature level at which a version applies an object as this one does, and the part of the object that needs
// the level. The spec has its stored form, which omits the fields that are not set.
func levelOf(o *object.Object) (level feature.Level, part string) {
	row := kinds[o.Kind]
	level, part = max(row.level, feature.Oldest), "this kind"
	if len(o.Authors) > 0 && level < feature.Fates {
		level, part = feature.Fates, "authors"
	}
	if len(row.fields) == 0 {
		return level, part
	}
	spec := Stored[any](o)
	for _, path := range slices.Sorted(maps.Keys(row.fields)) {
		if row.fields[path] > level && has(spec, path) {
			level, part = row.fields[path], path
		}
	}
	return level, part
}

// has reports whether decoded JSON has a field. A path has the names of nested fields with dots, and passes through lists.
func has(value any, path string) bool {
	switch v := value.(type) {
	case []any:
		return slices.ContainsFunc(v, func(item any) bool { return has(item, path) })
	case map[string]any:
		name, rest, nested := strings.Cut(path, ".")
		field, ok := v[name]
		return ok && (!nested || has(field, rest))
	}
	return false
}

// Allow sets the highest feature level that wanted objects may need; without it, that is feature.Supported.
func (d *Draft) Allow(level feature.Level) { d.allowed = level }

func (d *Draft) checkLevel(o *object.Object) error {
	if d.allowed >= feature.Supported {
		return nil
	}
	if level, part := levelOf(o); level > d.allowed {
		return fmt.Errorf("%s: storing %s needs feature level %d, and the cluster has level %d: upgrade all members first", o.Key, part, level, d.allowed)
	}
	return nil
}
