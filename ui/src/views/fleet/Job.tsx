import { useState } from "preact/hooks";
import { api, send, type Schema } from "../../api/client";
import { useApp, useNamed } from "../../app/context";
import { Action } from "../../components/Action";
import { Card } from "../../components/Card";
import { Facts, Stats } from "../../components/Facts";
import { CheckField, NameField } from "../../components/fields";
import { Heading } from "../../components/Heading";
import { DeviceLink } from "../../components/links";
import { Loaded } from "../../components/Loaded";
import { count, duration, plural } from "../../lib/format";
import { memberText } from "../../lib/json";
import { usePoll } from "../../lib/poll";
import { navigate } from "../../lib/route";
import { sentence } from "../../lib/text";
import type { Values } from "../../lib/values";
import { Pages } from "./Pages";
import { ago, executionColumns, Groups, InVhost, JsonText, Status, statusText } from "./parts";

const statuses = ["queued", "in-progress", "succeeded", "failed", "rejected", "timed-out", "canceled", "removed"];
/** The first statuses are shown also without executions. */
const alwaysShown = 4;

interface Props {
  vhost: string;
  job: Schema["Job"];
}

export function Job() {
  const editable = useApp().has("policymaker");
  const { vhost, name } = useNamed();
  const job = usePoll(async () => {
    const json = await (await send("get", "/v1/job", { vhost, name })).text();
    return { ...(JSON.parse(json) as Schema["Job"]), text: memberText(json, "document") };
  }, []);
  return (
    <>
      <Heading title={name} note={<InVhost noun="Job" vhost={vhost} />}>
        {editable && job.data?.status === "in-progress" && <CancelJob vhost={vhost} job={job.data} />}
        {editable && (job.data?.status === "completed" || job.data?.status === "canceled") && (
          <DeleteJob vhost={vhost} job={job.data} />
        )}
      </Heading>
      <Loaded from={job}>
        {(j) => (
          <>
            <Stats
              of={Object.fromEntries(
                statuses
                  .filter((status, i) => i < alwaysShown || j.counts?.[status])
                  .map((status) => [sentence(statusText(status)), count(j.counts?.[status] ?? 0)]),
              )}
            />
            <div class="columns">
              <Card title="Details">
                <Facts
                  of={{
                    Status: <Status of={j.status} />,
                    Description: j.description,
                    Targets: j.devices && plural(j.devices.length, "named device"),
                    Groups: j.groups && <Groups vhost={vhost} names={j.groups} />,
                    Continuous: j.continuous ? "yes" : "no",
                    Timeout: j.timeoutMinutes && duration(j.timeoutMinutes * 60),
                    Created: ago(j.created),
                    Completed: j.completed && ago(j.completed),
                    Reason: j.reason,
                    Comment: j.comment,
                  }}
                />
              </Card>
              <Card title="Document">
                <JsonText text={j.text} />
              </Card>
            </div>
            <Executions vhost={vhost} job={j} />
          </>
        )}
      </Loaded>
    </>
  );
}

function Executions({ vhost, job }: Props) {
  const [status, setStatus] = useState("");
  return (
    <Card title="Executions">
      <Pages<Schema["Execution"]>
        label="Executions"
        load={(page) => api.get("/v1/executions", { vhost, job: job.name, status, ...page })}
        inputs={[status]}
        identify={(e) => e.device}
        empty={status ? "No execution has this status." : "The job has no executions."}
        columns={[{ title: "Device", cell: (e) => <DeviceLink vhost={vhost} name={e.device} /> }, ...executionColumns]}
      >
        <select
          aria-label="Status of executions"
          value={status}
          onChange={(event) => setStatus(event.currentTarget.value)}
        >
          <option value="">All statuses</option>
          {statuses.map((option) => (
            <option key={option} value={option}>
              {statusText(option)}
            </option>
          ))}
        </select>
      </Pages>
    </Card>
  );
}

function CancelJob({ vhost, job: { name, counts } }: Props) {
  async function run(values: Values) {
    await api.post("/v1/job/cancel", { force: values.flag("force"), comment: values.name("comment") }, { vhost, name });
    return `Canceled job “${name}”.`;
  }
  return (
    <Action label="Cancel job" title={`Cancel job “${name}”?`} danger run={run}>
      <p>Cancels {plural(counts?.["queued"] ?? 0, "queued execution")}. A canceled job cannot begin again.</p>
      <NameField label="Comment" name="comment" />
      <CheckField label={`Also cancel ${plural(counts?.["in-progress"] ?? 0, "execution")} in progress`} name="force" />
    </Action>
  );
}

function DeleteJob({ vhost, job: { name, counts = {} } }: Props) {
  const executions = Object.values(counts).reduce((sum, n) => sum + n, 0);
  async function run() {
    await api.delete("/v1/job", { vhost, name });
    navigate("jobs");
    return `Deleted job “${name}”.`;
  }
  return (
    <Action label="Delete" title={`Delete job “${name}”?`} danger run={run}>
      <p>Removes {plural(executions, "execution")}, with what the devices have reported.</p>
    </Action>
  );
}
