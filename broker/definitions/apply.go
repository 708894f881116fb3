package definitions

import (
	"slices"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
	"github.com/turnstone-mq/turnstone/broker/object"
)

// atOnce is how many objects are applied together: one entry of the log has room for them.
const atOnce = 2_000

// Apply applies imported objects with a function that applies changes, and returns a report. With dryRun everything goes in
// one piece, since nothing of a first piece would be there for a second one.
func Apply(i *Imported, dryRun bool, apply func([]object.Change) ([]object.Result, error)) (client.ImportReport, error) {
	report := client.ImportReport{Skipped: i.Skipped, Translated: i.Translated}
	step := atOnce
	if dryRun {
		step = len(i.Objects)
	}
	for from := 0; from < len(i.Objects); from += step {
		to := min(from+step, len(i.Objects))
		changes := make([]object.Change, 0, step)
		for _, o := range i.Objects[from:to] {
			changes = append(changes, object.Change{Object: o})
		}
		results, err := apply(changes)
		if err != nil {
			return report, err
		}
		for n, r := range results {
			switch r.Outcome {
			case object.Created:
				report.Created++
			case object.Updated:
				report.Updated++
			case object.Unchanged:
				report.Unchanged++
			default:
				report.Skipped = append(report.Skipped, client.Skipped{What: i.At[from+n], Why: r.Message})
			}
		}
	}
	return report, nil
}

// Locked is the report's item when an import left users without an administrator: guest and its access have ended.
var Locked = client.Skipped{What: "users", Why: "none is an administrator, so the admin API cannot be used: start the broker with --user NAME:PASSWORD, which creates one", Advisory: true}

// FirstUsers is the report's item when an import creates the first users of a broker.
var FirstUsers = client.Skipped{What: "users", Why: "they are the first of this broker, which disables default access: clients without a user name, " +
	"unless auth.anonymous is always, and guest if another administrator is among them"}

// HasUsers reports whether there are users among the objects.
func (i *Imported) HasUsers() bool {
	return slices.ContainsFunc(i.Objects, func(o object.Object) bool { return o.Kind == object.KindUser })
}
