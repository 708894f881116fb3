package catalog

import (
	"fmt"

	"github.com/turnstone-mq/turnstone/broker/internal/platform/feature"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// LevelOf returns the lowest feature level at which a version applies an object as this one does, and the part of the object that needs
// the level. A kind or a field that the previous release lacks gets a case here, unless that release can ignore it.
func LevelOf(o *object.Object) (_ feature.Level, part string) {
	if len(o.Authors) > 0 {
		return feature.Fates, "authors"
	}
	switch o.Kind {
	case object.KindLink:
		switch s := Stored[object.LinkSpec](o); {
		case s.AsClient || len(s.StandbyFor.URLs) > 0:
			return feature.Fates, "asClient or standbyFor of a link"
		case s.DropWhileAway != "":
			return feature.Fates, "dropWhileAway of a link"
		}
	case object.KindRule:
		if Stored[object.RuleSpec](o).DropFailed {
			return feature.Fates, "dropFailed of a rule"
		}
	}
	return feature.Oldest, ""
}

// Allow sets the highest feature level that wanted objects may need; without it, that is feature.Supported.
func (d *Draft) Allow(level feature.Level) { d.allowed = level }

func (d *Draft) checkLevel(o *object.Object) error {
	if level, part := LevelOf(o); level > d.allowed {
		return fmt.Errorf("%s: storing %s needs feature level %d, and the cluster has level %d: upgrade all members first", o.Key, part, level, d.allowed)
	}
	return nil
}
