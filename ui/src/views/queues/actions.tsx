import { api, type Schema } from "../../api/client";
import { Action } from "../../components/Action";
import { Consequences, Owned } from "../../components/Consequences";
import { CheckField, NumberField, ObjectField, SelectField } from "../../components/fields";
import { Notice } from "../../components/Notice";
import { plural } from "../../lib/format";
import { navigate } from "../../lib/route";
import type { Values } from "../../lib/values";
import { maxPayloadBytes, Message } from "../messages/Message";

type Props = { queue: Schema["Queue"] };

const ackModes = new Map([
  ["ack_requeue_true", "Return them to the queue"],
  ["ack_requeue_false", "Remove them from the queue"],
  ["reject_requeue_false", "Reject them: dead-letter or drop"],
] as const);

export function GetMessages({ queue: { vhost, name } }: Props) {
  async function run(values: Values) {
    const ackMode = values.choice("ackMode", [...ackModes.keys()]);
    const truncate = ackMode === "ack_requeue_true" ? maxPayloadBytes : undefined; // a removed message has no other copy
    const { messages } = await api.post("/v1/queue/get", {
      vhost,
      queue: name,
      count: values.number("count"),
      ackMode,
      truncate,
    });
    return messages.length === 0 ? (
      <Notice>The queue has no ready messages.</Notice>
    ) : (
      messages.map((message) => <Message message={message} />)
    );
  }
  return (
    <Action label="Get messages" title={`Get messages from “${name}”`} submit="Get" run={run}>
      <div class="row">
        <NumberField label="Count" name="count" initial={1} min={1} max={100} required />
        <SelectField
          label="Afterwards"
          name="ackMode"
          options={[...ackModes.keys()]}
          texts={ackModes}
          hint="Returned messages are marked as redelivered."
        />
      </div>
    </Action>
  );
}

export function MoveMessages({ queue: { vhost, name, ready, parent } }: Props) {
  async function run(values: Values) {
    const to = values.name("to");
    const { messages, problem } = await api.post("/v1/queue/move", {
      vhost,
      from: name,
      to,
      count: values.number("count"),
    });
    if (problem) throw new Error(`The move stopped after ${plural(messages, "message")}: ${problem}`);
    return `Moved ${plural(messages, "message")} to “${to}”.`;
  }
  return (
    <Action label="Move" title={`Move messages from “${name}”`} run={run}>
      <ObjectField
        label="Target queue"
        name="to"
        initial={parent}
        among="queues"
        vhost={vhost}
        required
        hint="A message leaves this queue only after the target has confirmed it."
      />
      <NumberField label="Count" name="count" min={1} placeholder={`All: ${plural(ready, "ready message")}`} />
    </Action>
  );
}

/** setAside returns how many messages a queue could not pass on. */
export function setAside({ deadLetters = 0, subQueueMessages = 0 }: Schema["Queue"]): number {
  return deadLetters + subQueueMessages;
}

export function ReturnMessages({ queue }: Props) {
  const { vhost, name } = queue;
  async function run(values: Values) {
    const discard = values.flag("discard");
    const { messages, problem } = await api.post("/v1/queue/return", { vhost, queue: name, discard });
    if (problem) throw new Error(`Only ${plural(messages, "message")} could be returned: ${problem}`);
    return `${discard ? "Discarded" : "Returned"} ${plural(messages, "message")}.`;
  }
  return (
    <Action label="Return" title={`Return the messages that “${name}” has set aside?`} run={run}>
      <p>This concerns {plural(setAside(queue), "message")}: pending dead letters, and those in the sub-queue.</p>
      <CheckField label="Discard them instead" name="discard" />
    </Action>
  );
}

/** waiting returns how many messages of a queue are neither ready nor with a consumer. */
function waiting({ scheduled = 0, deferred = 0, retrying = 0 }: Schema["Queue"]): number {
  return scheduled + deferred + retrying;
}

export function Purge({ queue }: Props) {
  const { vhost, name } = queue;
  async function run() {
    const { messages } = await api.delete("/v1/queue/messages", { vhost, name });
    return `Purged ${plural(messages, "message")}.`;
  }
  return (
    <Action label="Purge" title={`Purge queue “${name}”?`} danger run={run}>
      <Consequences messages={queue.ready + waiting(queue)} also="Unacknowledged messages stay with their consumers." />
    </Action>
  );
}

export function DeleteQueue({ queue, bindings }: Schema["QueueDetails"]) {
  const { vhost, name } = queue;
  async function run(values: Values) {
    const { messages } = await api.delete("/v1/queue", {
      vhost,
      name,
      ifEmpty: values.flag("ifEmpty"),
      ifUnused: values.flag("ifUnused"),
    });
    navigate("queues");
    return `Deleted queue “${name}” with ${plural(messages, "message")}.`;
  }
  return (
    <Action label="Delete" title={`Delete queue “${name}”?`} danger run={run}>
      <Owned owner={queue.owner} />
      <Consequences
        messages={queue.messages + waiting(queue) + setAside(queue)}
        consumers={queue.consumers}
        bindings={bindings.filter((b) => b.source !== "").length}
      />
      <CheckField label="Only if it has no messages" name="ifEmpty" />
      <CheckField label="Only if it has no consumers" name="ifUnused" />
    </Action>
  );
}
