import type { Schema } from "../../api/client";
import { Card } from "../../components/Card";
import { Badge } from "../../components/Badge";
import { bytes, count } from "../../lib/format";

export function Resources({ node }: { node: Schema["Node"] }) {
  return (
    <Card title="Resources">
      <Meter label="Memory" used={node.memory} limit={node.memoryLimit} format={bytes} />
      {node.budget ? (
        <Meter label="Memory budget" used={node.budgetUsed ?? 0} limit={node.budget} format={bytes} />
      ) : null}
      <Meter label="Memory of messages" used={node.messageMemory} limit={node.messageMemoryLimit} format={bytes} />
      <Meter label="Disk" used={node.diskUsed} limit={node.diskSize} format={bytes} />
      <Meter label="Open files" used={node.files} limit={node.fileLimit} format={count} />
      <Meter label="Sockets" used={node.sockets} limit={node.socketLimit} format={count} />
      <p class="badges">
        <span class="muted">Listeners</span>
        {node.listeners?.map(({ scheme, address }) => (
          <Badge key={scheme + address}>
            {scheme}://{address}
          </Badge>
        ))}
      </p>
    </Card>
  );
}

function Meter({
  label,
  used,
  limit,
  format,
}: {
  label: string;
  used: number;
  limit: number;
  format(n: number): string;
}) {
  const share = limit > 0 ? Math.min(used / limit, 1) : 0;
  return (
    <div class={`meter ${share > 0.9 ? "full" : share > 0.75 ? "high" : ""}`}>
      <span>{label}</span>
      <span>
        {format(used)} {limit > 0 && <span class="muted">of {format(limit)}</span>}
      </span>
      <svg aria-hidden="true">
        <rect width={`${share * 100}%`} height="100%" />
      </svg>
    </div>
  );
}
