import { useRef } from "preact/hooks";
import { api, type Schema } from "../../api/client";
import { findObjects, saveObject } from "../../api/objects";
import { useNamed } from "../../app/context";
import { Action } from "../../components/Action";
import { Badge } from "../../components/Badge";
import { Card } from "../../components/Card";
import { DeleteObject } from "../../components/Consequences";
import { Facts } from "../../components/Facts";
import { Heading } from "../../components/Heading";
import { Loaded } from "../../components/Loaded";
import type { Tone } from "../../components/Notice";
import { Table } from "../../components/Table";
import { Text } from "../../components/Text";
import { usePoll } from "../../lib/poll";
import { navigate } from "../../lib/route";
import { hasEnded, selectionOf, State } from "./Traces";

type TraceRecord = Schema["TraceRecord"];
type Row = TraceRecord & { number: number };

/** The page shows so many records, and reads at most so many pages at a time: a busy trace never has no more. */
const maxRows = 500;
const maxPages = 12;

/** A Reader has the newest records of a trace, newest first, and reads each only once. */
class Reader {
  private rows: Row[] = [];
  private after = "";
  private read = 0;

  async update(vhost: string, name: string): Promise<Row[]> {
    for (let pages = 0, more = true; more && pages < maxPages; pages++) {
      const after = this.after;
      const page = await api.get("/v1/trace", { vhost, name, after });
      if (after !== this.after) break; // another call has read them
      const added = page.records.map((record) => ({ ...record, number: this.read++ }));
      this.rows = [...added.reverse(), ...this.rows].slice(0, maxRows);
      [this.after, more] = [page.next, page.more];
    }
    return this.rows;
  }
}

const tones: Partial<Record<TraceRecord["event"], Tone>> = { refused: "bad", withheld: "bad", delivered: "good" };

function payloadOf({ payload, size = 0 }: TraceRecord): string | undefined {
  if (!payload) return undefined;
  const bytes = Uint8Array.from(atob(payload), (c) => c.charCodeAt(0));
  return new TextDecoder().decode(bytes) + (bytes.length < size ? "…" : "");
}

export function Trace() {
  const { vhost, name } = useNamed();
  const key = { kind: "Trace", vhost, name } as const;
  const reader = useRef(new Reader());
  const trace = usePoll(async () => {
    const [found] = await findObjects(key);
    if (!found) throw new Error(`There is no trace “${name}”.`);
    return { spec: found.spec, rows: await reader.current.update(vhost, name) };
  }, []);
  const spec = trace.data?.spec;
  return (
    <>
      <Heading
        title={name}
        note={
          <>
            Trace in virtual host <Text value={vhost} />
          </>
        }
      >
        {spec && !hasEnded(spec) && (
          <Action
            label="Stop"
            title={`Stop trace “${name}”?`}
            run={async () => {
              await saveObject(key, { ...spec, until: new Date().toISOString() });
              return `Stopped trace “${name}”.`;
            }}
          >
            <p>The trace keeps its records.</p>
          </Action>
        )}
        {spec && (
          <DeleteObject
            object={key}
            noun="trace"
            also="Its records are deleted too."
            onDeleted={() => navigate("traces")}
          />
        )}
      </Heading>
      <Loaded from={trace}>
        {({ spec, rows }) => (
          <>
            <Card title="Details">
              <Facts
                of={{
                  Selects: selectionOf(spec),
                  State: <State of={spec} />,
                  Until: new Date(spec.until).toLocaleString(),
                }}
              />
            </Card>
            <Card title="Newest records">
              <Table<Row>
                label="Records"
                rows={rows}
                identify={(r) => [String(r.number)]}
                empty="The trace has seen nothing."
                columns={[
                  { title: "Time", cell: (r) => new Date(r.time).toLocaleTimeString() },
                  { title: "Event", cell: (r) => <Badge tone={tones[r.event] ?? "plain"}>{r.event}</Badge> },
                  { title: "Client", cell: (r) => r.clientId ?? r.user ?? r.address ?? "(broker)" },
                  { title: "Topic", cell: (r) => r.topic },
                  { title: "Detail", cell: (r) => r.detail },
                  { title: "Payload", secondary: true, cell: payloadOf },
                  { title: "Node", secondary: true, cell: (r) => r.node },
                ]}
              />
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}
