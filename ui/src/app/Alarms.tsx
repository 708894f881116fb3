import type { Schema } from "../api/client";
import { Notice } from "../components/Notice";
import { Text } from "../components/Text";
import { sentence } from "../lib/text";

const shownBacklogs = 3;

/** Alarms shows the conditions that stop publishers or endanger a cluster, above every view. */
export function Alarms({ status, cluster }: { status: Schema["Status"]; cluster?: Schema["Members"] }) {
  return (
    <>
      {status.memoryAlarm && (
        <Notice tone="bad">
          <b>Memory alarm.</b> Publishers are blocked. Consume or purge messages, or give the broker more memory.
        </Notice>
      )}
      {status.diskAlarm && (
        <Notice tone="bad">
          <b>Disk alarm.</b> Publishers are blocked. Consume or purge messages, or enlarge the disk.
        </Notice>
      )}
      {status.node?.backlogs?.slice(0, shownBacklogs).map((b) => (
        <Notice key={`${b.vhost} ${b.queue}`} tone={b.full ? "bad" : "warn"}>
          <b>
            The backlog of <Text value={b.queue} /> has used {Math.round(100 * b.fill)} % of its share.
          </b>{" "}
          {b.full ? "Its publishers are blocked." : "Its publishers are blocked at 100 %."}{" "}
          {b.consumer && <Text value={`Its consumer is ${b.consumer}.`} />}
        </Notice>
      ))}
      {ailingMembers(cluster).map((m) => (
        <Notice key={m.number} tone="bad">
          <b>
            Member <Text value={m.name} /> {ailment(m)}.
          </b>{" "}
          <Text
            value={
              m.responds && !m.stuck && m.diskFull
                ? "It stores no messages. Enlarge its disk."
                : sentence(m.obstacle ?? "")
            }
          />
        </Notice>
      ))}
      {status.node?.problems?.map((problem) => (
        <Notice key={problem} tone="warn">
          <Text value={sentence(problem)} />
        </Notice>
      ))}
    </>
  );
}

function ailment(m: Schema["Member"]): string {
  if (!m.responds) return "does not respond";
  if (m.stuck) return "makes no progress";
  return m.diskFull ? "has a full disk" : "has a slow disk";
}

/** ailingMembers returns the members that do not respond, are stuck or have a full or slow disk. */
export function ailingMembers(cluster?: Schema["Members"]): Schema["Member"][] {
  const counts = (m: Schema["Member"]) => m.state === "voter" || m.state === "copying";
  return cluster?.members.filter((m) => counts(m) && (!m.responds || m.stuck || m.diskFull || m.slowDisk)) ?? [];
}
