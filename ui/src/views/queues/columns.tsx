import type { Schema } from "../../api/client";
import { Flags } from "../../components/Badge";
import { numberColumn } from "../../components/columns";
import { QueueLink } from "../../components/links";
import { Sparkline } from "../../components/Sparkline";
import type { Column } from "../../components/Table";
import { None } from "../../components/Text";
import { bytes, count, rate } from "../../lib/format";

type Queue = Schema["Queue"];

export function QueueFlags({ queue: { spec, type, exclusive, parent } }: { queue: Queue }) {
  return (
    <Flags
      of={{ [type]: true, transient: !spec.durable, exclusive, "auto-delete": spec.autoDelete, "sub-queue": !!parent }}
    />
  );
}

function rateColumn(title: string, field: keyof Queue["rates"]): Column<Queue> {
  return {
    title,
    sort: `rates.${field}`,
    kind: "number",
    secondary: true,
    cell: (q) => <Sparkline values={q.history?.[field]} label={rate(q.rates[field])} />,
  };
}

export const queueColumns = {
  name: { title: "Name", sort: "name", cell: (q) => <QueueLink vhost={q.vhost} name={q.name} /> },
  type: { title: "Type", sort: "type", secondary: true, cell: (q) => <QueueFlags queue={q} /> },
  policy: { title: "Policy", sort: "policy", secondary: true, cell: (q) => q.policy ?? <None /> },
  leader: { title: "Leader", secondary: true, cell: (q) => q.leader ?? <None /> },
  consumers: numberColumn<Queue>("Consumers", (q) => q.consumers, { sort: "consumers", secondary: true }),
  ready: {
    title: "Ready",
    sort: "ready",
    kind: "number",
    cell: (q) => <Sparkline values={q.history?.ready} label={count(q.ready)} />,
  },
  unacked: numberColumn<Queue>("Unacked", (q) => q.unacked, { sort: "unacked", secondary: true }),
  size: numberColumn<Queue>("Size", (q) => q.bytes, { sort: "bytes", secondary: true, format: bytes }),
  incoming: rateColumn("In", "publish"),
  outgoing: rateColumn("Out", "deliver"),
} satisfies Record<string, Column<Queue>>;
