import type { Schema } from "../../api/client";
import { Badge } from "../../components/Badge";
import { Notice } from "../../components/Notice";

type Reason = NonNullable<Schema["Connection"]["blocked"]>;

const reasons: Record<Reason, { short: string; advice: string }> = {
  memory: {
    short: "Blocked: memory alarm",
    advice:
      "The broker reads no messages from this client until memory is free. Consume or purge messages, or give the broker more memory.",
  },
  disk: {
    short: "Blocked: disk alarm",
    advice:
      "The broker reads no messages from this client until the disk has room. Consume or purge messages, or enlarge the disk.",
  },
  backlog: {
    short: "Blocked: backlog",
    advice: "The client publishes to a queue that has used up its share. Consume or purge that queue.",
  },
  rate: {
    short: "Slowed: rate limit",
    advice:
      "The client exceeds a rate limit of its user, a topic policy or the broker. Publish less, or raise the limit.",
  },
  backpressure: {
    short: "Slowed: backpressure",
    advice:
      "The client publishes faster than its messages are stored or taken. Check the disk and the consumers of its queues.",
  },
};

export function State({ blocked }: { blocked?: Reason }) {
  return blocked ? <Badge tone="warn">{reasons[blocked].short}</Badge> : <Badge tone="good">Running</Badge>;
}

/** WhyBlocked explains a blocked connection, and how to unblock it. */
export function WhyBlocked({ blocked }: { blocked?: Reason }) {
  return blocked ? (
    <Notice tone="warn">
      <b>{reasons[blocked].short}.</b> {reasons[blocked].advice}
    </Notice>
  ) : null;
}

export function connectionName({ name, clientID, peer }: Schema["Connection"]): string {
  return name || clientID || peer;
}

/** Only AMQP has channels; the sessions of AMQP 1.0 count as such. */
export function hasChannels({ protocol }: Schema["Connection"]): boolean {
  return protocol.toLowerCase().startsWith("amqp");
}
