import { api, type Schema } from "../../api/client";
import { createObject, saveObject } from "../../api/objects";
import { useApp } from "../../app/context";
import { Action } from "../../components/Action";
import { Flags } from "../../components/Badge";
import { Card } from "../../components/Card";
import { numberColumn } from "../../components/columns";
import { DeleteObject, Owned } from "../../components/Consequences";
import { CheckField, NameField, NumberField } from "../../components/fields";
import { Heading } from "../../components/Heading";
import { List } from "../../components/List";
import { None } from "../../components/Text";
import { plural, rate } from "../../lib/format";
import type { Values } from "../../lib/values";
import { listedQueues } from "../queues/totals";

type VirtualHost = Schema["VirtualHost"];

export function VirtualHosts() {
  const editable = useApp().has("administrator");
  return (
    <>
      <Heading title="Virtual hosts" note="Each has its own queues, exchanges, topics and permissions.">
        {editable && <EditVirtualHost />}
      </Heading>
      <Card>
        <List<VirtualHost>
          label="Virtual hosts"
          load={(query) => api.get("/v1/list/vhosts", { ...query, vhost: undefined })}
          identify={(v) => v.name}
          empty="Your user has no permission in any virtual host."
          columns={[
            {
              title: "Name",
              sort: "name",
              cell: (v) => (
                <>
                  {v.name} {v.activemq && <Flags of={{ "ActiveMQ destinations": true }} />}
                </>
              ),
            },
            { title: "Description", secondary: true, cell: (v) => v.spec.description ?? <None /> },
            numberColumn("Queues", (v) => listedQueues(v.totals), { sort: "totals.queues" }),
            numberColumn("Connections", (v) => v.totals.connections, { sort: "totals.connections", secondary: true }),
            numberColumn("Ready", (v) => v.totals.ready, { sort: "totals.ready", secondary: true }),
            numberColumn("In", (v) => v.rates.publish, { sort: "rates.publish", secondary: true, format: rate }),
            numberColumn("Out", (v) => v.rates.deliver, { sort: "rates.deliver", secondary: true, format: rate }),
            editable && {
              title: "Actions",
              kind: "actions",
              cell: (v) => (
                <>
                  <EditVirtualHost vhost={v} />
                  <DeleteObject
                    object={{ kind: "VirtualHost", name: v.name, owner: v.owner }}
                    noun="virtual host"
                    look="quiet"
                    also={`Deletes ${plural(listedQueues(v.totals), "queue")}, and its exchanges, sessions, devices, links, rules, policies and permissions.`}
                  />
                </>
              ),
            },
          ]}
        />
      </Card>
    </>
  );
}

function EditVirtualHost({ vhost }: { vhost?: VirtualHost }) {
  async function run(values: Values) {
    const name = vhost?.name ?? values.name("name");
    await (vhost ? saveObject : createObject)(
      { kind: "VirtualHost", name },
      {
        ...vhost?.spec,
        description: values.name("description"),
        maxConnections: values.number("maxConnections"),
        maxQueues: values.number("maxQueues"),
        protectedFromDeletion: values.flag("protected"),
      },
    );
    return `Saved virtual host “${name}”.${vhost ? "" : " Users need a permission to work in it."}`;
  }
  return (
    <Action
      label={vhost ? "Edit" : "New virtual host"}
      title={vhost ? `Edit virtual host “${vhost.name}”` : "New virtual host"}
      submit="Save"
      look={vhost ? "quiet" : "primary"}
      run={run}
    >
      <Owned owner={vhost?.owner} />
      {!vhost && <NameField label="Name" name="name" required />}
      <NameField label="Description" name="description" initial={vhost?.spec.description} />
      <div class="row">
        <NumberField
          label="Connection limit"
          name="maxConnections"
          min={1}
          initial={vhost?.spec.maxConnections}
          placeholder="None"
        />
        <NumberField label="Queue limit" name="maxQueues" min={1} initial={vhost?.spec.maxQueues} placeholder="None" />
      </div>
      <CheckField label="Protect from deletion" name="protected" initial={vhost?.spec.protectedFromDeletion} />
    </Action>
  );
}
