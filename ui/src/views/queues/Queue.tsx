import { api, type Schema } from "../../api/client";
import { useNamed } from "../../app/context";
import { Card } from "../../components/Card";
import { Chart } from "../../components/Chart";
import { Facts, Pairs, Stats } from "../../components/Facts";
import { Heading } from "../../components/Heading";
import { ConnectionLink, QueueLink } from "../../components/links";
import { Loaded } from "../../components/Loaded";
import { Notice } from "../../components/Notice";
import { Text } from "../../components/Text";
import { bytes, count, rate } from "../../lib/format";
import { usePoll } from "../../lib/poll";
import { sentence } from "../../lib/text";
import { Consumers } from "../connections/Consumers";
import { Bind, Bindings } from "../exchanges/Bindings";
import { PublishAmqp } from "../messages/Publish";
import { AppliedPolicy } from "../policies/AppliedPolicy";
import { DeleteQueue, GetMessages, MoveMessages, Purge, ReturnMessages, setAside } from "./actions";
import { QueueFlags } from "./columns";
import { Work } from "./work";

export function Queue() {
  const { vhost, name } = useNamed();
  const details = usePoll(() => api.get("/v1/queue", { vhost, name }), []);
  return (
    <>
      <Heading
        title={name}
        note={
          <>
            Queue in virtual host <Text value={vhost} />
          </>
        }
      >
        {details.data && <Actions {...details.data} />}
      </Heading>
      <Loaded from={details}>
        {({ queue, consumers, bindings, permitted = [], warnings = [] }) => (
          <>
            {warnings.map((warning) => (
              <Notice key={warning} tone="warn">
                <Text value={`${sentence(warning)}.`} kind="payload" />
              </Notice>
            ))}
            <Stats
              of={{
                Ready: count(queue.ready),
                Unacknowledged: count(queue.unacked),
                ...(queue.deadLetters ? { "Pending dead letters": count(queue.deadLetters) } : {}),
                ...(queue.scheduled ? { Scheduled: count(queue.scheduled) } : {}),
                ...(queue.deferred ? { Deferred: count(queue.deferred) } : {}),
                ...(queue.retrying ? { Retrying: count(queue.retrying) } : {}),
                ...(queue.subQueue ? { "In sub-queue": count(queue.subQueueMessages ?? 0) } : {}),
                Size: bytes(queue.bytes),
                ...(queue.stateBytes ? { "States in memory": bytes(queue.stateBytes) } : {}),
                Consumers: count(queue.consumers),
                In: rate(queue.rates.publish),
                Out: rate(queue.rates.deliver),
              }}
            />
            <Charts queue={queue} />
            <div class="columns">
              <Settings queue={queue} />
              <Card title="Bindings" actions={permitted.includes("bind") && <Bind vhost={vhost} queue={name} />}>
                <Bindings bindings={bindings} show="source" />
              </Card>
            </div>
            <Fates fates={queue.fates} />
            {permitted.includes("read") && <Work queue={queue} />}
            <Card title="Consumers">
              <Consumers consumers={consumers} show="connection" />
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}

function Actions(details: Schema["QueueDetails"]) {
  const { queue, permitted = [] } = details;
  const reads = permitted.includes("read");
  return (
    <>
      {reads && <GetMessages queue={queue} />}
      {permitted.includes("publish") && <PublishAmqp vhost={queue.vhost} exchange="" queue={queue.name} />}
      {reads && (permitted.includes("publish") || !!queue.parent) && <MoveMessages queue={queue} />}
      {reads && setAside(queue) > 0 && <ReturnMessages queue={queue} />}
      {reads && <Purge queue={queue} />}
      {permitted.includes("delete") && <DeleteQueue {...details} />}
    </>
  );
}

function Charts({ queue }: { queue: Schema["Queue"] }) {
  const sampleSeconds = 5;
  const constant = (value: number) => Array<number>(24).fill(value); // a queue whose numbers do not change has no history
  const history = queue.history ?? {
    ready: constant(queue.ready),
    unacked: constant(queue.unacked),
    publish: constant(0),
    deliver: constant(0),
    settle: constant(0),
  };
  const times = history.ready.map((_, i, all) => Date.now() / 1000 - (all.length - 1 - i) * sampleSeconds);
  return (
    <div class="columns">
      <Card title="Message rates">
        <Chart
          times={times}
          format={rate}
          series={[
            { label: "Published", values: history.publish },
            { label: "Delivered", values: history.deliver },
            { label: "Settled", values: history.settle },
          ]}
        />
      </Card>
      <Card title="Queued messages">
        <Chart
          times={times}
          format={count}
          series={[
            { label: "Ready", values: history.ready },
            { label: "Unacknowledged", values: history.unacked },
          ]}
        />
      </Card>
    </div>
  );
}

const fateLabels: Record<keyof Schema["Fates"], string> = {
  acknowledged: "Acknowledged",
  passedOn: "Passed on",
  setAside: "Set aside",
  expired: "Expired",
  overflowed: "Dropped for lack of room",
  rejected: "Rejected",
  purged: "Purged",
  replaced: "Replaced",
  filtered: "Filtered out",
  ended: "Ended with a connection",
};

function Fates({ fates }: { fates: Schema["Fates"] }) {
  const occurred = (Object.keys(fateLabels) as (keyof Schema["Fates"])[]).filter((fate) => fates[fate] > 0);
  if (occurred.length === 0) return null;
  return (
    <Card title="Messages that have left">
      <Facts of={Object.fromEntries(occurred.map((fate) => [fateLabels[fate], count(fates[fate])]))} />
    </Card>
  );
}

function Settings({ queue }: { queue: Schema["Queue"] }) {
  return (
    <Card title="Settings">
      <Facts
        of={{
          Type: <QueueFlags queue={queue} />,
          Leader: queue.leader,
          "Sub-queue": queue.subQueue && <QueueLink vhost={queue.vhost} name={queue.subQueue} />,
          "Dead letters of": queue.parent && <QueueLink vhost={queue.vhost} name={queue.parent} />,
          Arguments: <Pairs of={queue.spec.arguments} />,
          Policy: <AppliedPolicy name={queue.policy} />,
          "Operator policy": queue.operatorPolicy,
          "Set by policies": queue.definition && <Pairs of={queue.definition} />,
          "In effect": queue.effective && <Pairs of={queue.effective} />,
          "Exclusive to": queue.connection ? (
            <ConnectionLink id={queue.connection} label={`Connection ${queue.connection}`} />
          ) : undefined,
          Owner: queue.owner,
        }}
      />
    </Card>
  );
}
