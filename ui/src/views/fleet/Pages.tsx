import type { ComponentChildren } from "preact";
import { useState } from "preact/hooks";
import { Loaded } from "../../components/Loaded";
import { Table, type TableProps } from "../../components/Table";
import { usePoll } from "../../lib/poll";

const pageSize = 50;

interface Props<Row> extends TableProps<Row> {
  load(query: { after?: string; count: number }): Promise<{ items: Row[]; next?: string }>;
  /** The values on which load depends. A change of them returns to the first page. */
  inputs?: unknown[];
  /** Controls for the toolbar. */
  children?: ComponentChildren;
}

/** Pages is a table of a list that has no total and no page numbers: each page names the place where the next one begins. */
export function Pages<Row>({ load, inputs = [], children, ...table }: Props<Row>) {
  const list = JSON.stringify(inputs);
  const [place, setPlace] = useState({ list, cursors: [] as string[] });
  const cursors = place.list === list ? place.cursors : [];
  const after = cursors.at(-1);
  const page = usePoll(async () => ({ ...(await load({ after, count: pageSize })), list, after }), [list, after]);
  const next = page.data?.list === list && page.data.after === after ? page.data.next : undefined;
  const paged = cursors.length > 0 || next !== undefined;
  return (
    <div class="list">
      {(children || paged) && (
        <div class="toolbar">
          {children}
          {paged && (
            <span class="pager">
              Page {cursors.length + 1}
              <button
                aria-label="Previous page"
                disabled={cursors.length === 0}
                onClick={() => setPlace({ list, cursors: cursors.slice(0, -1) })}
              >
                ‹
              </button>
              <button
                aria-label="Next page"
                disabled={!next}
                onClick={() => setPlace({ list, cursors: [...cursors, next!] })}
              >
                ›
              </button>
            </span>
          )}
        </div>
      )}
      <Loaded from={page}>{({ items }) => <Table {...table} rows={items} />}</Loaded>
    </div>
  );
}
