import type { Schema } from "../../api/client";
import { Badge } from "../../components/Badge";
import { Card } from "../../components/Card";
import { numberColumn } from "../../components/columns";
import { Table, type Column } from "../../components/Table";
import { None, Text } from "../../components/Text";
import { bytes } from "../../lib/format";

type Member = Schema["Member"];

const metadataGroup = 0;

/** Members shows the members of a cluster, as the node that serves the page sees them. */
export function Members({ cluster }: { cluster: Schema["Members"] }) {
  const columns: Column<Member>[] = [
    { title: "Name", cell: (m) => <Name member={m} own={m.name === cluster.node} /> },
    { title: "State", cell: (m) => <State member={m} /> },
    { title: "Address", secondary: true, cell: (m) => m.address },
    { title: "Version", secondary: true, cell: (m) => m.version ?? <None /> },
    { title: "Leads", cell: (m) => leaderships(m) || <None /> },
    { title: "Lag", kind: "number", cell: (m) => (m.responds ? bytes(m.lagBytes) : <None />) },
    numberColumn<Member>("Clients", (m) => m.clients, { secondary: true }),
  ];
  return (
    <Card title="Members">
      <Table
        label="Members"
        rows={cluster.members}
        columns={columns}
        identify={(m) => [m.name, m.number]}
        empty="This node does not know the members yet."
      />
    </Card>
  );
}

function Name({ member, own }: { member: Member; own: boolean }) {
  return (
    <>
      <Text value={member.name} /> {own && <span class="muted">(this node)</span>}
    </>
  );
}

function State({ member }: { member: Member }) {
  if (member.state !== "voter") return <Badge tone="warn">{member.state}</Badge>;
  if (!member.responds) return <Badge tone="bad">does not respond</Badge>;
  if (member.stuck) return <Badge tone="bad">stuck</Badge>;
  if (member.diskFull) return <Badge tone="bad">disk full</Badge>;
  if (member.slowDisk) return <Badge tone="bad">slow disk</Badge>;
  return member.lease ? <Badge tone="good">serving</Badge> : <Badge tone="warn">no lease</Badge>;
}

function leaderships({ leads }: Member): string {
  const shards = leads.filter((group) => group !== metadataGroup).length;
  const parts = [leads.includes(metadataGroup) && "metadata", shards > 0 && `${shards} shard${shards > 1 ? "s" : ""}`];
  return parts.filter(Boolean).join(", ");
}
