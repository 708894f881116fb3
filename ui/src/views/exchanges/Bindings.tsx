import { useState } from "preact/hooks";
import { api, type Schema } from "../../api/client";
import { Action } from "../../components/Action";
import { Badge } from "../../components/Badge";
import { Facts, Pairs } from "../../components/Facts";
import { JsonField, NameField, ObjectField, SelectField } from "../../components/fields";
import { ExchangeLink, QueueLink } from "../../components/links";
import { Notice } from "../../components/Notice";
import { Table, type TableProps } from "../../components/Table";
import { Code } from "../../components/Text";
import type { Values } from "../../lib/values";

type Binding = Schema["Binding"];
type End = "source" | "destination";

const destinationTypes = ["queue", "exchange"] as const;

/** bindingTable describes a table of bindings that shows one of their ends. */
export function bindingTable(show: End): TableProps<Binding> {
  return {
    label: "Bindings",
    empty: "There are no bindings.",
    identify: (b) => b,
    columns: [
      show === "source"
        ? { title: "From", cell: (b) => <ExchangeLink vhost={b.vhost} name={b.source} /> }
        : { title: "To", sort: "destination", cell: (b) => <Destination binding={b} /> },
      {
        title: "Key",
        sort: "routingKey",
        cell: (b) => (
          <>
            <Code value={b.routingKey} /> {b.arguments && <Pairs of={b.arguments} />}{" "}
            {b.suspended && <Badge tone="warn">Suspended: its user lacks a permission</Badge>}
          </>
        ),
      },
      { title: "Actions", kind: "actions", cell: (b) => b.source !== "" && !b.subscription && <Unbind binding={b} /> },
    ],
  };
}

export function Bindings({ bindings, show }: { bindings: Binding[]; show: End }) {
  return <Table {...bindingTable(show)} rows={bindings} />;
}

function Destination({ binding: { vhost, destination, destinationType } }: { binding: Binding }) {
  if (destinationType === "queue") return <QueueLink vhost={vhost} name={destination} />;
  return (
    <>
      <ExchangeLink vhost={vhost} name={destination} /> <Badge>exchange</Badge>
    </>
  );
}

/** Bind adds a binding from a given exchange, or to a given queue. */
export function Bind({ vhost, source, queue }: { vhost: string; source?: string; queue?: string }) {
  const [type, setType] = useState("queue");
  async function run(values: Values) {
    const { created } = await api.post(
      "/v1/bind",
      {
        source: source ?? values.name("source"),
        destinationType: values.choice("type", destinationTypes),
        destination: queue ?? values.name("destination"),
        routingKey: values.name("key"),
        arguments: values.object("arguments"),
      },
      { vhost },
    );
    return created ? "Added the binding." : "The binding exists already.";
  }
  return (
    <Action
      label="Add binding"
      title={queue === undefined ? `Bind from “${source}”` : `Bind to “${queue}”`}
      submit="Bind"
      run={run}
    >
      {source === undefined ? (
        <ObjectField label="From exchange" name="source" among="exchanges" vhost={vhost} required />
      ) : (
        <div class="row">
          <SelectField label="Kind" name="type" options={destinationTypes} initial={type} onSelect={setType} />
          <ObjectField
            label="Destination"
            name="destination"
            among={type === "queue" ? "queues" : "exchanges"}
            vhost={vhost}
            required
          />
        </div>
      )}
      <NameField
        label="Binding key"
        name="key"
        hint="For a topic exchange, * matches one word and # any number of words."
      />
      <JsonField label="Arguments" name="arguments" placeholder='{"x-match": "all", "region": "eu"}' />
    </Action>
  );
}

function Unbind({ binding }: { binding: Binding }) {
  const { vhost, source, destinationType, destination, routingKey } = binding;
  async function run() {
    await api.post(
      "/v1/unbind",
      { source, destinationType, destination, routingKey, arguments: binding.arguments },
      { vhost },
    );
    return "Removed the binding.";
  }
  return (
    <Action label="Unbind" title="Remove this binding?" look="quiet" danger run={run}>
      <Facts of={{ From: source, To: destination, Key: routingKey }} />
      <Notice tone="warn">
        New messages no longer take this route. An auto-delete exchange is deleted with its last binding.
      </Notice>
    </Action>
  );
}
