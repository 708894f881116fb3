package watsoniot

import (
	"cmp"
	"context"
	"encoding/json"
	"iter"
	"net/http"
	"strconv"

	"github.com/turnstone-mq/turnstone/broker/internal/admin/deviceapi"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/dialect"
	"github.com/turnstone-mq/turnstone/broker/internal/hub/document"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/job"
	"github.com/turnstone-mq/turnstone/broker/internal/service/fleet/registry"
)

// A management request is a job whose document is an order. A device gets its requests one by one. An execution is in progress when the
// device has accepted it, and succeeds when the device asks to be managed again.

type order struct {
	Action string `json:"action"`
}

// actionTopics has the rests of the topics on which devices get the actions.
var actionTopics = map[string]string{"device/reboot": "mgmt/initiate/device/reboot", "device/factoryReset": "mgmt/initiate/device/factory_reset"}

func actionOf(j *job.Job) string {
	var o order
	json.Unmarshal([]byte(j.Document), &o) //nolint:errcheck // another job has no action
	return o.Action
}

// initiation returns the message that tells a device of a queued execution; an empty topic if there is none.
func initiation(e *job.Execution, j *job.Job) (topic string, payload []byte) {
	if e == nil || e.Status != job.Queued || actionTopics[actionOf(j)] == "" {
		return "", nil
	}
	return place{toDevices, deviceNamed(e.Device), actionTopics[actionOf(j)]}.String(), deviceapi.Marshal(map[string]string{"reqId": j.ID})
}

// NotifyOfJobs implements job.Notifier.
func (*Dialect) NotifyOfJobs(tx *document.Tx, c *job.Change) {
	if len(c.After) == 0 || len(c.Before) > 0 && c.Before[0].Job == c.After[0].Job {
		return
	}
	if topic, payload := initiation(c.Next()); topic != "" {
		tx.Notify(topic, func() []byte { return payload })
	}
}

// resumeRequests completes the request that a device has carried out. If it has missed one instead, the result sends that again.
func (x *exchange) resumeRequests() (then func(*dialect.Request), err error) {
	e, j, err := x.fleet.Jobs.Execution(x.ctx, x.device.name(), job.Next)
	if topic, payload := initiation(e, j); err == nil && topic != "" {
		return func(r *dialect.Request) { r.Respond(topic, payload) }, nil
	}
	if err == nil && e != nil && actionTopics[actionOf(j)] != "" {
		_, _, err = x.fleet.Jobs.Report(x.ctx, e.Device, e.Job, job.Report{Status: job.Succeeded})
	}
	return nil, err
}

// reportOutcome takes a device's response to a request.
func (x *exchange) reportOutcome() error {
	r := job.Report{Status: job.InProgress}
	if x.Code != http.StatusAccepted {
		const maxMessage = 1024
		r = job.Report{Status: job.Failed, Details: map[string]string{"code": strconv.Itoa(x.Code), "message": x.Message[:min(len(x.Message), maxMessage)]}}
	}
	_, _, err := x.fleet.Jobs.Report(x.ctx, x.device.name(), x.RequestID, r)
	return err
}

// A progress is how far a request is, for all its devices or for one.
type progress struct {
	Status   int  `json:"status"`
	Complete bool `json:"complete"`
}

func progressOf(pending, failed bool) progress {
	const success, inProgress, failure = 0, 1, 2
	switch {
	case pending:
		return progress{inProgress, false}
	case failed:
		return progress{failure, true}
	}
	return progress{success, true}
}

func (c *call) showRequest(j *job.Job) (any, error) {
	counts, err := c.Fleet.Jobs.Counts(c.ctx, j.ID)
	pending, succeeded := counts[job.Queued]+counts[job.InProgress], counts[job.Succeeded]
	return struct {
		ID string `json:"id"`
		order
		progress
		Created string `json:"createdDateTime"`
	}{j.ID, order{actionOf(j)}, progressOf(pending > 0 || j.Done < j.Wanted, succeeded < len(j.Devices)), date(j.Created)}, err
}

func listRequests(c *call) (any, error) {
	return page(c, c.Fleet.Jobs.Table.All, func(j *job.Job) string { return j.ID }, c.showRequest)
}

type newRequest struct {
	order
	Parameters []json.RawMessage `json:"parameters"`
	Devices    []deviceID        `json:"devices"`
}

func createRequest(c *call, in newRequest) (any, error) {
	if actionTopics[in.Action] == "" || len(in.Parameters) > 0 || len(in.Devices) > maxBulk {
		return nil, registry.Invalid("Turnstone supports the actions device/reboot and device/factoryReset, without parameters and for up to %d devices; this is %.100q", maxBulk, in.Action)
	}
	j := job.Job{ID: registry.NewUID(), Document: string(deviceapi.Marshal(in.order))}
	for _, d := range in.Devices {
		if m, err := managementOf(c.ctx, c.Fleet, d); err != nil {
			return nil, err
		} else if !m.Supports["deviceActions"] {
			return nil, registry.Invalid("device %q does not support deviceActions", d.name())
		}
		j.Devices = append(j.Devices, d.name())
	}
	c.args = append(c.args, j.ID) // for the audit log
	_, err := c.Fleet.Jobs.Create(c.ctx, j)
	return map[string]string{"reqId": j.ID}, err
}

// job returns the management request in the path.
func (c *call) job() (*job.Job, error) { return c.Fleet.Jobs.Table.Get(c.ctx, c.args[0]) }

func deleteRequest(c *call) (any, error) {
	const force = true
	return nil, c.Fleet.Jobs.Delete(c.ctx, c.args[0], force)
}

func showOutcome(e *job.Execution) (any, error) {
	return struct {
		deviceID
		progress
		Message string `json:"message,omitempty"`
	}{deviceNamed(e.Device), progressOf(e.Status.IsPending(), e.Status != job.Succeeded), e.Details["message"]}, nil
}

func listOutcomes(c *call, _ *job.Job) (any, error) {
	all := func(ctx context.Context, after string) iter.Seq2[*job.Execution, error] {
		return c.Fleet.Jobs.OfJob(ctx, c.args[0], "", after)
	}
	return page(c, all, func(e *job.Execution) string { return e.Device }, showOutcome)
}

func getOutcome(c *call) (any, error) {
	e, _, err := c.Fleet.Jobs.Execution(c.ctx, deviceID{c.args[1], c.args[2]}.name(), c.args[0])
	if err != nil || e == nil {
		return nil, cmp.Or(err, registry.CheckName("request", c.args[0])) // job.Next is no name
	}
	return showOutcome(e)
}
