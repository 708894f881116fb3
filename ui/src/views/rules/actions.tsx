// The specs here have ******** for their secrets. Sent back, it keeps the stored ones.

import type { Schema } from "../../api/client";
import { createObject, saveObject } from "../../api/objects";
import { useApp } from "../../app/context";
import { Action } from "../../components/Action";
import { DiscardField, Owned } from "../../components/Consequences";
import { AreaField, JsonField, NameField, SelectField, VhostField } from "../../components/fields";
import type { Values } from "../../lib/values";
import { SampleFields, trySample } from "./sample";

type Rule = Schema["Rule"];
type Spec = Schema["RuleSpec"];

const grammars = ["message", "payload"] as const;
const grammarTexts = new Map([
  ["message", "message, as in EMQX"],
  ["payload", "payload, as in AWS IoT"],
]);

/** settingsOf returns the part of a spec that has no fields in the form. */
function settingsOf(spec: Spec): object {
  return Object.fromEntries(Object.entries(spec).filter(([name]) => !["user", "sql", "grammar"].includes(name)));
}

function specOf(values: Values): Spec {
  const grammar = values.choice("grammar", grammars);
  return {
    ...values.object("settings"),
    user: values.name("user"),
    sql: values.text("sql"),
    grammar: grammar === "message" ? undefined : grammar,
  };
}

/** EditRule changes a rule, or creates one. Its dry run tries the rule on a sample. */
export function EditRule({ rule }: { rule?: Rule }) {
  const { user } = useApp();
  const nameOf = (values: Values) => rule?.name ?? values.name("name");
  async function run(values: Values) {
    const name = nameOf(values);
    await (rule ? saveObject : createObject)(
      { kind: "Rule", vhost: rule?.vhost ?? values.text("vhost"), name },
      specOf(values),
      values.flag("discard"),
    );
    return `Saved rule “${name}”.`;
  }
  return (
    <Action
      label={rule ? "Edit" : "New rule"}
      title={rule ? `Edit rule “${rule.name}”` : "New rule"}
      submit="Save"
      look={rule ? undefined : "primary"}
      run={run}
      onDryRun={(values) => trySample(nameOf(values), specOf(values), values)}
    >
      <Owned owner={rule?.owner} />
      {!rule && (
        <div class="row">
          <NameField label="Name" name="name" required />
          <VhostField />
        </div>
      )}
      <div class="row">
        <NameField label="Acts as" name="user" initial={rule?.spec.user ?? user} required />
        <SelectField
          label="Grammar"
          name="grammar"
          options={grammars}
          texts={grammarTexts}
          initial={rule?.spec.grammar}
        />
      </div>
      <AreaField
        label="Statement"
        name="sql"
        initial={rule?.spec.sql}
        required
        placeholder='SELECT payload.temp AS t FROM "sensors/#" WHERE t > 30'
      />
      <JsonField
        label="Settings"
        name="settings"
        initial={rule && settingsOf(rule.spec)}
        placeholder='{"actions": [{"republish": {"topic": "alerts/${clientid}"}}]}'
        hint="JSON with other fields of the spec, such as actions, errorAction and queue."
      />
      {rule && <DiscardField />}
      <SampleFields />
    </Action>
  );
}

/** SwitchRule disables a rule, or enables it. */
export function SwitchRule({ rule: { vhost, name, owner, spec } }: { rule: Rule }) {
  const label = spec.disabled ? "Enable" : "Disable";
  async function run() {
    await saveObject({ kind: "Rule", vhost, name }, { ...spec, disabled: !spec.disabled });
    return `${label}d rule “${name}”.`;
  }
  return (
    <Action label={label} title={`${label} rule “${name}”?`} run={run}>
      <Owned owner={owner} />
      <p>{spec.disabled ? "The rule takes messages again." : "The rule misses all messages until you enable it."}</p>
    </Action>
  );
}
