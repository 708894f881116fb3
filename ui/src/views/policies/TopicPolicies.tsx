import { createObject, listObjects, saveObject, type Stored } from "../../api/objects";
import { useApp } from "../../app/context";
import { Action } from "../../components/Action";
import { Card } from "../../components/Card";
import { useVhostColumn } from "../../components/columns";
import { DeleteObject, Owned } from "../../components/Consequences";
import { Pairs } from "../../components/Facts";
import { JsonField, NameField, NumberField, VhostField } from "../../components/fields";
import { Heading } from "../../components/Heading";
import { List } from "../../components/List";
import { Code } from "../../components/Text";
import type { Values } from "../../lib/values";

type TopicPolicy = Stored<"TopicPolicy">;

/** settingsOf returns the fields of a policy that have no column. */
function settingsOf({ spec }: TopicPolicy): object {
  return Object.fromEntries(Object.entries(spec).filter(([name]) => name !== "filter" && name !== "priority"));
}

export function TopicPolicies() {
  const editable = useApp().has("administrator");
  return (
    <>
      <Heading
        title="Topic policies"
        note="A topic policy restricts, limits or renames the topics that match its filter."
      >
        {editable && <EditTopicPolicy />}
      </Heading>
      <Card>
        <List<TopicPolicy>
          label="Topic policies"
          load={(query) => listObjects("TopicPolicy", query)}
          identify={(p) => [p.vhost, p.name]}
          empty="There are no topic policies."
          columns={[
            { title: "Name", sort: "name", cell: (p) => p.name },
            useVhostColumn(),
            { title: "Filter", cell: (p) => <Code value={p.spec.filter} /> },
            { title: "Settings", secondary: true, cell: (p) => <Pairs of={settingsOf(p)} /> },
            { title: "Priority", kind: "number", secondary: true, cell: (p) => p.spec.priority ?? 0 },
            editable && {
              title: "Actions",
              kind: "actions",
              cell: (p) => (
                <>
                  <EditTopicPolicy policy={p} />
                  <DeleteObject
                    object={p}
                    noun="topic policy"
                    look="quiet"
                    also="Its restrictions and limits no longer apply."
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

/** EditTopicPolicy changes a topic policy, or creates one. */
function EditTopicPolicy({ policy }: { policy?: TopicPolicy }) {
  async function run(values: Values) {
    const name = policy?.name ?? values.name("name");
    await (policy ? saveObject : createObject)(
      { kind: "TopicPolicy", vhost: policy?.vhost ?? values.text("vhost"), name },
      { ...values.object("settings"), filter: values.name("filter"), priority: values.number("priority") },
    );
    return `Saved topic policy “${name}”.`;
  }
  return (
    <Action
      label={policy ? "Edit" : "New topic policy"}
      title={policy ? `Edit topic policy “${policy.name}”` : "New topic policy"}
      submit="Save"
      look={policy ? "quiet" : "primary"}
      run={run}
    >
      <Owned owner={policy?.owner} />
      {!policy && (
        <div class="row">
          <NameField label="Name" name="name" required />
          <VhostField />
        </div>
      )}
      <div class="row">
        <NameField label="Filter" name="filter" initial={policy?.spec.filter} placeholder="plant/#" />
        <NumberField label="Priority" name="priority" initial={policy?.spec.priority ?? 0} />
      </div>
      <JsonField
        label="Settings"
        name="settings"
        initial={policy && settingsOf(policy)}
        placeholder='{"maxQoS": 1, "maxPayloadBytes": 4096}'
        hint="JSON with settings such as publishers, subscribers, maxQoS, retainAllowed and maxMessagesPerSecond."
      />
    </Action>
  );
}
