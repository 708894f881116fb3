package manage

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/spf13/pflag"

	"github.com/turnstone-mq/turnstone/broker/admin/client"
)

var jobTable = layout[client.Job]{
	columns: "NAME STATUS CONTINUOUS GROUPS CREATED DESCRIPTION", key: "NAME",
	row: func(j client.Job) []any {
		return []any{j.Name, j.Status, j.Continuous, j.Groups, j.Created, j.Description}
	},
}

var executionTable = layout[client.Execution]{
	columns: "JOB DEVICE STATUS UPDATED DETAILS", key: "DEVICE",
	row: func(e client.Execution) []any {
		return []any{e.Job, e.Device, e.Status, e.Updated, pairsText(e.Details)}
	},
}

var jobNames = pager[client.Job]((*client.Client).ListJobs).names(func(j client.Job) string { return j.Name })

func jobs() verb {
	list := &fleetList[client.Job]{layout: jobTable, noun: "jobs", from: (*client.Client).ListJobs, filters: byPrefix}
	return subject("jobs", "List, show, add, cancel and delete the jobs of devices", list.verb(), showJob(), addJob(), listExecutions(), cancelJob(), deleteJobs())
}

func showJob() verb {
	return verb{
		use: "show JOB", short: "Show a job with its document and the counts of its executions", complete: []completer{jobNames},
		run: withNamed((*client.Client).Job, func(_ context.Context, c *call, j client.Job) error {
			var counts []string
			for _, status := range client.ExecutionStatuses() {
				if n := j.Counts[status]; n > 0 {
					counts = append(counts, fmt.Sprintf("%d %s", n, status))
				}
			}
			err := c.describe(j, field{"Job", j.Name}, field{"Vhost", c.vhost()}, field{"Status", j.Status}, field{"Description", j.Description},
				field{"Devices", j.Devices}, field{"Groups", j.Groups}, field{"Continuous", j.Continuous}, field{"Timeout in minutes", unlessZero(j.TimeoutMinutes)},
				field{"Created", j.Created}, field{"Completed", unlessNever(j.Completed)}, field{"Reason", j.Reason}, field{"Comment", j.Comment},
				field{"Executions", cmp.Or(strings.Join(counts, ", "), "none")})
			if err != nil || c.format == formatJSON {
				return err
			}
			return cmp.Or(c.lines("\nDocument:"), c.indented(j.Document))
		}),
	}
}

func addJob() verb {
	var spec client.JobSpec
	var file string
	var limit time.Duration
	return verb{
		use: "add JOB [JSON]", short: "Begin a job for some devices and groups", aliases: []string{"create"}, long: "JSON is the object that the devices get.",
		example: `  turnstone jobs add update-2.1 '{"operation": "update", "version": "2.1"}' --group pumps --within 30m`,
		flags: func(set *pflag.FlagSet) {
			set.StringArrayVar(&spec.Devices, "device", nil, "for `DEVICE`; repeatable")
			set.StringArrayVar(&spec.Groups, "group", nil, "for the devices of `GROUP` and of the groups below it; repeatable")
			set.BoolVar(&spec.Continuous, "continuous", false, "also for devices that join the groups later")
			set.Func("within", "an execution times out `DURATION` after its start (default never)", durationFlag(&limit))
			set.StringVar(&spec.Description, "description", "", "`TEXT` for administrators")
			set.StringVar(&file, "file", "", "`FILE` with the JSON; - is standard input")
		},
		run: func(ctx context.Context, c *call, args []string) (err error) {
			if c.given("within") && (limit <= 0 || limit%time.Minute != 0) {
				return Usagef("--within: want whole minutes, such as 30m or 2h")
			}
			spec.TimeoutMinutes = int(limit / time.Minute)
			if spec.Document, err = c.jsonOf(args[1:], file); err != nil {
				return err
			}
			j, err := c.Client.CreateJob(ctx, c.vhost(), args[0], spec)
			if err != nil {
				return err
			}
			return c.report(j, "created %s", c.named("job", j.Name))
		},
	}
}

func byStatusOrDevice(set *pflag.FlagSet, q *client.FleetQuery) {
	set.Var(OneOf(&q.Status, client.ExecutionStatuses()...), "status", "only the job's executions with `STATUS`: "+strings.Join(client.ExecutionStatuses(), ", "))
	set.StringVar(&q.Device, "device", "", "the executions of `DEVICE`, instead of a job's; --after then takes a job")
}

func listExecutions() verb {
	list := &fleetList[client.Execution]{layout: executionTable, noun: "executions", from: (*client.Client).ListExecutions, filters: byStatusOrDevice}
	v := list.verb()
	v.use, v.short, v.complete = "executions [JOB]", "List the executions of a job or of a device", []completer{jobNames}
	v.example = "  turnstone jobs executions update-2.1 --status failed\n  turnstone jobs executions --device pump-7"
	v.run = func(ctx context.Context, c *call, args []string) error {
		switch list.query.Job = cmp.Or(args...); {
		case (list.query.Job == "") == (list.query.Device == ""):
			return Usagef("give either JOB or --device")
		case list.query.Device != "":
			list.key = "JOB"
		}
		return list.run(ctx, c, nil)
	}
	return v
}

func cancelJob() verb {
	var how client.JobCancellation
	return verb{
		use: "cancel JOB", short: "Cancel a job with its queued executions", complete: []completer{jobNames},
		example: "  turnstone jobs cancel update-2.1 --force\n  turnstone jobs cancel update-2.1 --device pump-7",
		flags: func(set *pflag.FlagSet) {
			set.BoolVar(&how.Force, "force", false, "cancel executions in progress too")
			set.StringVar(&how.Device, "device", "", "cancel only the execution of `DEVICE`")
			set.StringVar(&how.Comment, "comment", "", "`TEXT` that is kept with the job")
		},
		run: func(ctx context.Context, c *call, args []string) error {
			if c.given("device") && how.Device == "" { // an unset variable of a script must not mean all devices
				return Usagef("--device is empty: leave it out to cancel the whole job")
			}
			switch err := c.Client.CancelJob(ctx, c.vhost(), args[0], how); {
			case err != nil:
				return err
			case how.Device != "":
				return c.report(fleetOutcome{c.vhost(), args[0], "canceled"}, "canceled job %q for %s", args[0], c.named("device", how.Device))
			}
			return c.reportOutcome("canceled", "job", args[0])
		},
	}
}

func deleteJobs() verb {
	var force bool
	return deleteFromFleet(verb{
		use: "delete JOB...", short: "Delete jobs with their executions", complete: []completer{jobNames},
		flags: func(set *pflag.FlagSet) { set.BoolVar(&force, "force", false, "also if it is in progress") },
	}, "job", func(ctx context.Context, c *call, name string) error {
		return c.Client.DeleteJob(ctx, c.vhost(), name, force)
	})
}
