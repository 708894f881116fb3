import { api, type Schema } from "../../api/client";
import { accepted, createObject, saveObject, type Stored } from "../../api/objects";
import { Action } from "../../components/Action";
import { Owned } from "../../components/Consequences";
import { JsonField, NameField, NumberField, SelectField, VhostField } from "../../components/fields";
import { Notice } from "../../components/Notice";
import { Table } from "../../components/Table";
import { None } from "../../components/Text";
import { count, plural } from "../../lib/format";
import type { Values } from "../../lib/values";

export type Policy = Stored<"Policy" | "OperatorPolicy">;

const scopes = ["queues", "classic_queues", "quorum_queues", "exchanges", "all"] as const;

/** EditPolicy changes a policy, or creates one. */
export function EditPolicy({ kind, policy }: { kind: Policy["kind"]; policy?: Policy }) {
  const read = (values: Values) => ({
    vhost: policy?.vhost ?? values.text("vhost"),
    name: policy?.name ?? values.name("name"),
    spec: {
      pattern: values.name("pattern"),
      applyTo: values.choice("applyTo", scopes),
      priority: values.number("priority"),
      definition: values.object("definition") ?? {},
    },
  });
  async function preview(values: Values) {
    const answer = await api.post("/v1/policy/preview", { ...read(values), operator: kind === "OperatorPolicy" });
    accepted(answer.result);
    return <Preview {...answer} />;
  }
  async function run(values: Values) {
    const { vhost, name, spec } = read(values);
    await (policy ? saveObject : createObject)({ kind, vhost, name }, spec);
    return `Saved policy “${name}”.`;
  }
  return (
    <Action
      label={policy ? "Edit" : "New policy"}
      title={policy ? `Edit policy “${policy.name}”` : kind === "Policy" ? "New policy" : "New operator policy"}
      submit="Save"
      look={policy ? "quiet" : "primary"}
      run={run}
      onDryRun={preview}
    >
      <Owned owner={policy?.owner} />
      {!policy && (
        <div class="row">
          <NameField label="Name" name="name" required />
          <VhostField />
        </div>
      )}
      <NameField
        label="Pattern"
        name="pattern"
        initial={policy?.spec.pattern}
        placeholder="^orders\."
        hint="A regular expression for names."
      />
      <div class="row">
        <SelectField
          label="Applies to"
          name="applyTo"
          options={scopes}
          initial={policy && (policy.spec.applyTo ?? "all")}
        />
        <NumberField label="Priority" name="priority" initial={policy?.spec.priority ?? 0} />
      </div>
      <JsonField
        label="Definition"
        name="definition"
        required
        initial={policy?.spec.definition}
        placeholder='{"max-length": 10000}'
        hint="JSON with settings such as message-ttl, max-length, overflow and dead-letter-exchange."
      />
    </Action>
  );
}

function Preview({ queues, exchanges, overridden, released, targets }: Schema["PolicyPreview"]) {
  return (
    <>
      <Notice tone={queues + exchanges > 0 ? "good" : "warn"}>
        Would apply to {plural(queues, "queue")} and {plural(exchanges, "exchange")}.
        {overridden > 0 && ` Another policy has precedence for ${count(overridden)} more.`}
        {released > 0 && ` It would no longer apply to ${count(released)}.`} Nothing was changed.
      </Notice>
      <Table
        label="Queues and exchanges concerned"
        rows={targets}
        identify={(t) => [t.kind, t.name]}
        empty="No name matches the pattern."
        columns={[
          { title: "Name", cell: (t) => t.name },
          { title: "Kind", secondary: true, cell: (t) => t.kind },
          { title: "Policy now", cell: (t) => t.before ?? <None /> },
          { title: "Afterwards", cell: (t) => t.after ?? <None /> },
        ]}
      />
    </>
  );
}
