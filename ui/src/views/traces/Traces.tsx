import type { Schema } from "../../api/client";
import { createObject, listObjects, type Stored } from "../../api/objects";
import { Action } from "../../components/Action";
import { Badge } from "../../components/Badge";
import { Card } from "../../components/Card";
import { useVhostColumn } from "../../components/columns";
import { NameField, NumberField, TextField, VhostField } from "../../components/fields";
import { Heading } from "../../components/Heading";
import { List } from "../../components/List";
import { Text } from "../../components/Text";
import { href } from "../../lib/route";
import type { Values } from "../../lib/values";

type Spec = Schema["TraceSpec"];
type Trace = Stored<"Trace"> & { vhost: string };

export function Traces() {
  return (
    <>
      <Heading title="Traces" note="A trace records why the messages of a client or a topic arrive, or do not.">
        <NewTrace />
      </Heading>
      <Card>
        <List<Trace>
          label="Traces"
          load={async (query) => {
            const page = await listObjects("Trace", query);
            return { ...page, items: page.items.map((t) => ({ ...t, vhost: t.vhost ?? "/" })) };
          }}
          identify={(t) => [t.vhost, t.name]}
          empty="There are no traces."
          columns={[
            {
              title: "Name",
              sort: "name",
              cell: ({ vhost, name }) => (
                <a href={href("trace", { vhost, name })}>
                  <Text value={name} />
                </a>
              ),
            },
            useVhostColumn(),
            { title: "Selects", cell: (t) => selectionOf(t.spec) },
            { title: "State", cell: (t) => <State of={t.spec} /> },
            { title: "Until", secondary: true, cell: (t) => new Date(t.spec.until).toLocaleString() },
          ]}
        />
      </Card>
    </>
  );
}

export const hasEnded = (spec: Spec) => Date.parse(spec.until) <= Date.now();

export function State({ of }: { of: Spec }) {
  const state = hasEnded(of) ? "ended" : of.from && Date.parse(of.from) > Date.now() ? "waiting" : "recording";
  return <Badge tone={state === "recording" ? "good" : "plain"}>{state}</Badge>;
}

export function selectionOf({ clientId, user, network, topic }: Spec): string {
  return Object.entries({ client: clientId, user, network, topic })
    .flatMap(([name, value]) => (value ? [`${name} ${value}`] : []))
    .join(", ");
}

function NewTrace() {
  async function run(values: Values) {
    const name = values.name("name");
    await createObject(
      { kind: "Trace", vhost: values.text("vhost"), name },
      {
        clientId: values.name("clientId"),
        user: values.name("user"),
        network: values.text("network").trim(),
        topic: values.name("topic"),
        until: new Date(Date.now() + 60_000 * Number(values.text("minutes"))).toISOString(),
        payloadBytes: Number(values.text("payloadBytes")),
      },
    );
    return `Started trace “${name}”.`;
  }
  return (
    <Action label="New trace" title="New trace" submit="Start" look="primary" run={run}>
      <div class="row">
        <NameField label="Name" name="name" required />
        <VhostField />
      </div>
      <p>Fill in at least one of these four. The trace records what matches all of them.</p>
      <div class="row">
        <NameField label="Client ID" name="clientId" />
        <NameField label="Topic filter" name="topic" />
      </div>
      <div class="row">
        <NameField label="User" name="user" />
        <TextField label="Address or network" name="network" />
      </div>
      <div class="row">
        <NumberField label="Minutes" name="minutes" initial={10} min={1} max={1440} required />
        <NumberField label="Bytes of each payload" name="payloadBytes" initial={128} min={0} max={4096} />
      </div>
    </Action>
  );
}
