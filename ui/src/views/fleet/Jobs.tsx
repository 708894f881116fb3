import { api, send, type Schema } from "../../api/client";
import { useApp, useDefaultVhost } from "../../app/context";
import { Action } from "../../components/Action";
import { Card } from "../../components/Card";
import { AreaField, CheckField, NameField, NumberField, TextField } from "../../components/fields";
import { Heading } from "../../components/Heading";
import { JobLink } from "../../components/links";
import { Search } from "../../components/List";
import { None } from "../../components/Text";
import { navigate } from "../../lib/route";
import type { Values } from "../../lib/values";
import { Pages } from "./Pages";
import { ago, Groups, InVhost, Status } from "./parts";

const minutesOfAWeek = 10_080;

export function Jobs() {
  const { has, parameters } = useApp();
  const vhost = useDefaultVhost();
  const prefix = parameters.get("search") ?? "";
  return (
    <>
      <Heading title="Jobs" note={<InVhost noun="Instructions for the devices" vhost={vhost} />}>
        {has("policymaker") && <NewJob vhost={vhost} />}
      </Heading>
      <Card>
        <Pages<Schema["Job"]>
          label="Jobs"
          load={(page) => api.get("/v1/jobs", { vhost, prefix, ...page })}
          inputs={[vhost, prefix]}
          identify={(j) => j.name}
          empty={prefix ? "No name begins with this text." : "There are no jobs."}
          columns={[
            { title: "Name", cell: (j) => <JobLink vhost={vhost} name={j.name} /> },
            { title: "Status", cell: (j) => <Status of={j.status} /> },
            { title: "Groups", secondary: true, cell: (j) => <Groups vhost={vhost} names={j.groups} /> },
            { title: "Description", secondary: true, cell: (j) => j.description ?? <None /> },
            { title: "Created", secondary: true, cell: (j) => ago(j.created) },
          ]}
        >
          <Search label="Beginning of a name" value={prefix} />
        </Pages>
      </Card>
    </>
  );
}

function NewJob({ vhost }: { vhost: string }) {
  async function run(values: Values) {
    const name = values.text("name").trim();
    const spec: Schema["JobSpec"] = {
      description: values.name("description"),
      devices: values.words("devices"),
      groups: values.words("groups"),
      continuous: values.flag("continuous"),
      timeoutMinutes: values.number("timeout"),
    };
    const body = `${JSON.stringify(spec).slice(0, -1)},"document":${values.objectText("document")}}`;
    await send("post", "/v1/job", { vhost, name }, body);
    navigate("job", { vhost, name });
    return `Created job “${name}”.`;
  }
  return (
    <Action label="New job" title="New job" submit="Create" look="primary" run={run}>
      <div class="row">
        <TextField label="Name" name="name" required />
        <NameField label="Description" name="description" />
      </div>
      <div class="row">
        <TextField label="Devices" name="devices" hint="Names, separated by spaces" />
        <TextField label="Groups" name="groups" hint="Names, separated by spaces" />
      </div>
      <AreaField label="Document" name="document" hint="The JSON object that the devices get" required />
      <NumberField
        label="Minutes for each execution"
        name="timeout"
        min={1}
        max={minutesOfAWeek}
        placeholder="No limit"
      />
      <CheckField label="Continuous: also for devices that join the groups later" name="continuous" />
    </Action>
  );
}
