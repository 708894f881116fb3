import { deleteObject, type Key } from "../api/objects";
import { plural } from "../lib/format";
import { usePoll } from "../lib/poll";
import type { Values } from "../lib/values";
import { Action } from "./Action";
import { CheckField } from "./fields";
import { Loaded } from "./Loaded";
import { Notice } from "./Notice";
import { Text } from "./Text";

interface Counts {
  messages?: number;
  consumers?: number;
  bindings?: number;
  connections?: number;
  warning?: string;
}

/** Consequences lists the items that a deletion takes with it. */
export function Consequences(counts: Counts & { also?: string }) {
  const { messages, consumers, bindings, connections, warning, also } = counts;
  const effects = [
    messages && `Deletes ${plural(messages, "message")}.`,
    consumers && `Cancels ${plural(consumers, "consumer")}.`,
    bindings && `Removes ${plural(bindings, "binding")}.`,
    connections && `Closes ${plural(connections, "connection")}.`,
    also,
    warning && `Note that ${warning}.`,
  ].filter(Boolean);
  return (
    <Notice tone="warn">
      {effects.length === 0 ? (
        <p>Nothing else is affected.</p>
      ) : (
        <ul>
          {effects.map((effect) => (
            <li key={effect}>{effect}</li>
          ))}
        </ul>
      )}
      <p>This cannot be undone.</p>
    </Notice>
  );
}

/** Owned warns that an object has an owner, such as the Kubernetes operator. */
export function Owned({ owner }: { owner?: string }) {
  return owner ? (
    <Notice>
      This object belongs to{" "}
      <b>
        <Text value={owner} />
      </b>
      , which may revert changes. Change it there.
    </Notice>
  ) : null;
}

/** DiscardField asks for the word without which the broker keeps the messages that wait for a link or a rule. */
export function DiscardField() {
  return <CheckField label="Discard waiting messages if this loses them" name="discard" />;
}

const gathers = ({ kind }: Key) => kind === "Link" || kind === "Rule";

interface DeleteProps {
  object: Key & { owner?: string };
  noun: string;
  /** A consequence that the broker does not count. */
  also: string;
  look?: "quiet";
  onDeleted?(): void;
}

/** DeleteObject deletes an object of the catalogue, after showing the result of a dry run. */
export function DeleteObject({ object, noun, also, look, onDeleted }: DeleteProps) {
  async function run(values: Values) {
    await deleteObject(object, { discard: values.flag("discard") });
    onDeleted?.();
    return `Deleted ${noun} “${object.name}”.`;
  }
  return (
    <Action label="Delete" title={`Delete ${noun} “${object.name}”?`} look={look} danger run={run}>
      <Owned owner={object.owner} />
      <DryRun object={object} also={also} />
      {gathers(object) && <DiscardField />}
    </Action>
  );
}

function DryRun({ object, also }: Pick<DeleteProps, "object" | "also">) {
  const result = usePoll(() => deleteObject(object, { dryRun: true, discard: gathers(object) }), []);
  return <Loaded from={result}>{(counts) => <Consequences {...counts} also={also} />}</Loaded>;
}
