package fleet

import (
	"context"
	"fmt"
	"net/http"
	"time"
)

// A job is for all things. Its client creates it, ends each execution with a status that it has chosen before, and awaits the completion.
// Each step is repeated until it is confirmed.
type job struct {
	id         string
	created    bool
	executions []execution
	ended      int           // executions whose end is confirmed
	waited     time.Duration // for the broker's next step, in calm times
}

type execution struct {
	thing, status string
	reported      bool // the report of the end may have taken effect
}

// stepInterval is the longest pause between the steps of a job.
const stepInterval = 100 * time.Millisecond

func (w *worker) runJobs() error {
	return w.loop(stepInterval, func() error {
		if w.job == nil {
			w.jobs++
			w.job = &job{id: fmt.Sprint(w.Name, "-", w.jobs)}
			for _, thing := range things {
				w.job.executions = append(w.job.executions, execution{thing: thing, status: pick(w, "SUCCEEDED", "FAILED", "REJECTED")})
			}
		}
		return w.advanceJob()
	})
}

// FinishJobs brings the job of each client to its completion, on a healthy node. No client may run.
func (l *Ledger) FinishJobs(ctx context.Context, b Broker) error {
	for _, c := range l.clients {
		err := c.work(ctx, b, c.random.Uint64(), nil, func(w *worker) (err error) {
			for deadline := time.Now().Add(patience); err == nil && w.job != nil && w.pause(stepInterval/10); err = w.advanceJob() {
				if time.Now().After(deadline) {
					w.giveUp()
					break
				}
			}
			return err
		})
		if err != nil {
			return err
		}
	}
	return nil
}

// advanceJob takes the next step of the client's job.
func (w *worker) advanceJob() (err error) {
	switch j := w.job; {
	case !j.created:
		var targets []string
		for _, e := range j.executions {
			targets = append(targets, arnPrefix+"thing/"+e.thing)
		}
		err = w.api.create(w.ctx, http.MethodPut, "/jobs/"+j.id, fields{"targets": targets, "document": `{"operation":"test"}`})
		j.created = err == nil
		return err
	case j.ended < len(j.executions):
		return w.report(j, &j.executions[j.ended])
	default:
		return w.awaitCompletion(j)
	}
}

// report reports that an execution is in progress, or its end.
func (w *worker) report(j *job, e *execution) error {
	status, repeated := "IN_PROGRESS", e.reported
	if repeated || w.random.IntN(3) > 0 {
		status, e.reported = e.status, true
	}
	members := fmt.Sprintf(`"status":%q,"statusDetails":{"said":%[1]q}`, status)
	_, err := w.conn.Request("$aws/things/"+e.thing+"/jobs/"+j.id+"/update", fmt.Sprint(w.random.Uint64()), members)
	switch code := refusalOf(err).Code; {
	case code == "ResourceNotFound": // the job has not reached the thing yet
		e.reported = repeated
		w.wait(j)
		return nil
	case code == "TerminalStateReached" && !repeated:
		w.ledger.fault("the execution of job %s on %s has ended without a report: %v", j.id, e.thing, err)
	case code == "TerminalStateReached":
	case err != nil || status != e.status:
		return err
	}
	j.ended, j.waited = j.ended+1, 0
	w.ledger.count(reports)
	return nil
}

// wait notes that the broker has not taken its next step. A soak's processes are short-lived, so the time is a sum of pauses.
func (w *worker) wait(j *job) {
	if w.stop == nil || !w.ledger.calm() { // FinishJobs has a deadline of its own
		return
	}
	if j.waited += stepInterval / 2; j.waited > patience {
		w.giveUp()
	}
}

func (w *worker) giveUp() {
	w.ledger.fault("job %s does not advance within %v: %d of its %d executions have ended", w.job.id, patience, w.job.ended, len(w.job.executions))
	w.job = nil
}

const completed = "COMPLETED"

func statusOfJob(ctx context.Context, api *API, j *job) (string, error) {
	var response struct{ Job struct{ Status string } }
	err := api.Do(ctx, Call{Service: Control, Method: http.MethodGet, Target: "/jobs/" + j.id}, &response)
	return response.Job.Status, err
}

func (w *worker) awaitCompletion(j *job) error {
	status, err := statusOfJob(w.ctx, w.api, j)
	if err != nil {
		return err
	}
	if status != completed {
		w.wait(j)
		return nil
	}
	l := w.ledger
	if err := l.inspectJob(w.ctx, w.api, j); err != nil {
		return err
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	l.finished, w.job = append(l.finished, j), nil
	l.counts["completed jobs"]++
	return nil
}

// inspectJob compares a job that was seen to be completed with its reports.
func (l *Ledger) inspectJob(ctx context.Context, api *API, j *job) error {
	status, err := statusOfJob(ctx, api, j)
	if err != nil {
		return err
	}
	if status != completed {
		l.fault("job %s was completed, and is %s now", j.id, status)
	}
	for _, e := range j.executions {
		var response struct {
			Execution struct {
				Status          string
				ExecutionNumber int
				StatusDetails   struct{ DetailsMap struct{ Said string } }
			}
		}
		if err := api.Do(ctx, Call{Service: Control, Method: http.MethodGet, Target: "/things/" + e.thing + "/jobs/" + j.id}, &response); err != nil {
			return err
		}
		if got := response.Execution; got.Status != e.status || got.StatusDetails.DetailsMap.Said != e.status || got.ExecutionNumber != 1 {
			l.fault("the only execution of job %s on %s was reported as %s, and is %+v", j.id, e.thing, e.status, got)
		}
	}
	return nil
}
