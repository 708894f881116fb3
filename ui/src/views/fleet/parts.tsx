import type { Schema } from "../../api/client";
import { Badge } from "../../components/Badge";
import { Pairs } from "../../components/Facts";
import type { Tone } from "../../components/Notice";
import type { Column } from "../../components/Table";
import { None, Text } from "../../components/Text";
import { age } from "../../lib/format";
import { href } from "../../lib/route";

const tones: Record<string, Tone> = {
  connected: "good",
  active: "good",
  succeeded: "good",
  completed: "good",
  unknown: "warn",
  inactive: "warn",
  pending: "warn",
  revoked: "bad",
  failed: "bad",
  rejected: "bad",
  "timed-out": "bad",
};

export const statusText = (status: string) => status.replace("-", " ");

/** Status shows the state of a device, or the status of a credential, a job or an execution. */
export function Status({ of }: { of: string }) {
  return <Badge tone={tones[of]}>{statusText(of)}</Badge>;
}

export const ago = (time: string) => `${age(time)} ago`;

export function InVhost({ noun, vhost }: { noun: string; vhost: string }) {
  return (
    <>
      {noun} in virtual host <Text value={vhost} />
    </>
  );
}

/** Groups links to the devices of each group. */
export function Groups({ vhost, names = [] }: { vhost: string; names?: string[] }) {
  if (names.length === 0) return <None />;
  return (
    <span class="badges">
      {names.map((group) => (
        <a key={group} href={href("devices", { vhost, group })}>
          <Text value={group} />
        </a>
      ))}
    </span>
  );
}

/** JsonText shows the result of memberText. */
export function JsonText({ text }: { text: string }) {
  return (
    <div class="message">
      <pre>
        <Text value={text} kind="payload" />
      </pre>
    </div>
  );
}

export const executionColumns: Column<Schema["Execution"]>[] = [
  { title: "Status", cell: (e) => <Status of={e.status} /> },
  { title: "Updated", secondary: true, cell: (e) => ago(e.updated) },
  { title: "Details", secondary: true, cell: (e) => <Pairs of={e.details} /> },
];

const longestValue = 200;

/** PointValue shows the beginning of a point's value. */
export function PointValue({ of: { value } }: { of: Schema["Point"] }) {
  return <Text value={value.length > longestValue ? `${value.slice(0, longestValue)}…` : value} />;
}
