// The parts of a queue's page for work queues. They load on request: reading messages is audited, and counts as a use of the queue.

import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { api, ApiError, type Schema } from "../../api/client";
import { Action } from "../../components/Action";
import { Card } from "../../components/Card";
import { Loaded } from "../../components/Loaded";
import { Notice } from "../../components/Notice";
import { Table } from "../../components/Table";
import { None, Text } from "../../components/Text";
import { usePoll } from "../../lib/poll";
import { maxPayloadBytes, MessageSummary } from "../messages/Message";

type Props = { queue: Schema["Queue"] };
type Queued = Schema["QueuedMessage"];

const pageSize = 50;
const reloadInterval = 60 * 60 * 1000;

/** Work shows the waiting messages and the groups of a queue that can have them. */
export function Work({ queue }: Props) {
  const settings = queue.effective ?? {};
  const waits = settings["x-scheduling"] === true || !!(queue.scheduled || queue.deferred || queue.retrying);
  return (
    <>
      {waits && (
        <OnRequest title="Scheduled, deferred and retrying messages" label="Show messages">
          <Waiting queue={queue} state="scheduled,deferred,retrying" />
        </OnRequest>
      )}
      {!!queue.deadLetters && (
        <OnRequest title="Pending dead letters" label="Show dead letters">
          <Waiting queue={queue} state="pending" />
        </OnRequest>
      )}
      {settings["x-exclusive-groups"] === true && (
        <OnRequest title="Groups" label="Show groups">
          <Groups queue={queue} />
        </OnRequest>
      )}
    </>
  );
}

function OnRequest({ title, label, children }: { title: string; label: string; children: ComponentChildren }) {
  const [shown, setShown] = useState(false);
  const toggle = (
    <button type="button" aria-expanded={shown} onClick={() => setShown(!shown)}>
      {shown ? "Hide" : label}
    </button>
  );
  return (
    <Card title={title} actions={toggle}>
      {shown && children}
    </Card>
  );
}

/** Pages moves through a list whose answers say where the next page begins. */
function Pages({ at, next, onMove }: { at: number; next?: number; onMove(to: number): void }) {
  if (at === 0 && !next) return null;
  return (
    <div class="pager">
      <button type="button" disabled={at === 0} onClick={() => onMove(0)}>
        First page
      </button>
      <button type="button" disabled={!next} onClick={() => next && onMove(next)}>
        Next page
      </button>
    </div>
  );
}

function Waiting({ queue, state }: Props & { state: string }) {
  const [from, setFrom] = useState(0);
  const { vhost, name } = queue;
  const query = { vhost, name, from, count: pageSize, state, truncate: maxPayloadBytes };
  const page = usePoll(() => api.get("/v1/queue/messages", query), [from], reloadInterval);
  return (
    <Loaded from={page}>
      {({ messages, next }) => (
        <>
          <Table<Queued>
            label="Waiting messages"
            rows={messages}
            identify={(m) => String(m.sequence)}
            empty={next ? "This part of the queue has no such messages." : "There are no such messages."}
            columns={[
              { title: "Sequence", kind: "number", cell: (m) => String(m.sequence) },
              { title: "State", cell: (m) => m.state },
              { title: "Due", cell: (m) => (m.due ? new Date(m.due).toLocaleString("en-GB") : <None />) },
              { title: "Message", cell: (m) => <MessageSummary message={m} /> },
              {
                title: "Actions",
                kind: "actions",
                cell: (m) => m.state === "scheduled" && <Cancel queue={queue} sequence={m.sequence} />,
              },
            ]}
          />
          <Pages at={from} next={next} onMove={setFrom} />
        </>
      )}
    </Loaded>
  );
}

function Cancel({ queue: { vhost, name }, sequence }: Props & { sequence: number }) {
  async function run() {
    const { messages } = await api.post("/v1/queue/cancel", { vhost, queue: name, sequences: [sequence] });
    if (messages === 0) throw new Error("The message is no longer scheduled: it was due, or has been cancelled.");
    return `Cancelled message ${sequence}.`;
  }
  return (
    <Action label="Cancel" submit="Remove message" title={`Cancel message ${sequence}?`} look="quiet" danger run={run}>
      <p>The message is removed, and no consumer gets it.</p>
    </Action>
  );
}

function Groups({ queue }: Props) {
  const [skip, setSkip] = useState(0);
  const { vhost, name } = queue;
  const page = usePoll(
    () => api.get("/v1/queue/groups", { vhost, name, skip, count: pageSize }),
    [skip],
    reloadInterval,
  );
  return (
    <Loaded from={page}>
      {({ groups, next }) => (
        <>
          <Table<string>
            label="Groups"
            rows={groups}
            identify={(group) => group}
            empty="No group has ready messages or a state."
            columns={[
              { title: "Group", cell: (group) => group || <span class="muted">(messages without a group)</span> },
              { title: "Actions", kind: "actions", cell: (group) => <GroupState queue={queue} group={group} /> },
            ]}
          />
          <Pages at={skip} next={next} onMove={setSkip} />
        </>
      )}
    </Loaded>
  );
}

function GroupState({ queue: { vhost, name }, group }: Props & { group: string }) {
  async function run() {
    try {
      const { state, encoding } = await api.get("/v1/queue/group-state", { vhost, name, group });
      return (
        <article class="message">
          {encoding === "base64" && <p class="muted">In base64:</p>}
          <pre>
            <Text value={state} kind="payload" />
          </pre>
        </article>
      );
    } catch (error) {
      if (error instanceof ApiError && error.status === 404) return <Notice>The group has no state.</Notice>;
      throw error;
    }
  }
  return <Action label="State" submit="Read" title={`State of group “${group}”`} look="quiet" run={run} />;
}
