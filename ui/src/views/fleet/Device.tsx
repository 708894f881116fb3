import { api, type Schema } from "../../api/client";
import { useApp, useNamed } from "../../app/context";
import { Action } from "../../components/Action";
import { Card } from "../../components/Card";
import { Facts, Pairs } from "../../components/Facts";
import { Heading } from "../../components/Heading";
import { JobLink } from "../../components/links";
import { Loaded } from "../../components/Loaded";
import { Table } from "../../components/Table";
import { Code, None } from "../../components/Text";
import { age } from "../../lib/format";
import { usePoll } from "../../lib/poll";
import { Documents } from "./Documents";
import { Pages } from "./Pages";
import { ago, executionColumns, Groups, InVhost, Status } from "./parts";

type Credential = Schema["DeviceCredential"];

export function Device() {
  const { vhost, name } = useNamed();
  const device = usePoll(() => api.get("/v1/device", { vhost, name }), []);
  return (
    <>
      <Heading title={name} note={<InVhost noun="Device" vhost={vhost} />} />
      <Loaded from={device}>
        {(d) => (
          <>
            <div class="columns">
              <Card title="Details">
                <Facts
                  of={{
                    State: <Status of={d.state} />,
                    "Connected for": d.since && age(d.since),
                    Type: d.type,
                    Groups: <Groups vhost={vhost} names={d.groups} />,
                    Attributes: <Pairs of={d.attributes} />,
                    Created: ago(d.created),
                  }}
                />
              </Card>
              <Documents vhost={vhost} device={name} />
            </div>
            {d.connections && <Connections rows={d.connections} />}
            <Credentials vhost={vhost} device={name} />
            <Card title="Executions">
              <Pages<Schema["Execution"]>
                label="Executions"
                load={(page) => api.get("/v1/executions", { vhost, device: name, ...page })}
                identify={(e) => e.job}
                empty="The device takes part in no job."
                columns={[{ title: "Job", cell: (e) => <JobLink vhost={vhost} name={e.job} /> }, ...executionColumns]}
              />
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}

function Connections({ rows }: { rows: Schema["DeviceConnection"][] }) {
  return (
    <Card title="Connections">
      <Table
        label="Connections"
        rows={rows}
        identify={(c) => [c.node, c.id]}
        empty=""
        columns={[
          { title: "Client ID", cell: (c) => c.clientID ?? <None /> },
          { title: "Node", cell: (c) => c.node },
          { title: "Peer", secondary: true, cell: (c) => c.peer },
          { title: "Protocol", secondary: true, cell: (c) => c.protocol },
          { title: "Credential", secondary: true, cell: (c) => <Code value={c.credential} /> },
        ]}
      />
    </Card>
  );
}

function Credentials({ vhost, device }: { vhost: string; device: string }) {
  const editable = useApp().has("policymaker");
  return (
    <Card title="Credentials">
      <Pages<Credential>
        label="Credentials"
        load={(page) => api.get("/v1/credentials", { vhost, device, ...page })}
        identify={(c) => c.id}
        empty="The device has no credential, and cannot log in."
        columns={[
          { title: "ID", cell: (c) => <Code value={c.id} /> },
          { title: "Kind", secondary: true, cell: (c) => c.kind },
          { title: "Status", cell: (c) => <Status of={c.status} /> },
          { title: "Policies", secondary: true, cell: (c) => c.policies?.join(", ") ?? <None /> },
          editable && {
            title: "Actions",
            kind: "actions",
            cell: (c) => c.status !== "revoked" && <Switch key={c.status} vhost={vhost} credential={c} />,
          },
        ]}
      />
    </Card>
  );
}

/** Switch deactivates an active credential, and activates another. */
function Switch({ vhost, credential }: { vhost: string; credential: Credential }) {
  const active = credential.status === "active";
  const label = active ? "Deactivate" : "Activate";
  const devices = credential.devices?.length ?? 0;
  async function run() {
    await api.put("/v1/credential", { status: active ? "inactive" : "active" }, { vhost, credential: credential.id });
    return `${label}d the ${credential.kind}.`;
  }
  return (
    <Action label={label} title={`${label} this ${credential.kind}?`} look="quiet" danger={active} run={run}>
      <p>
        {active
          ? "Its connections end within seconds, and every node refuses it until you activate it again."
          : "Every node admits it at once."}
        {devices > 1 && ` ${devices} devices share it.`}
      </p>
    </Action>
  );
}
