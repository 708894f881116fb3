import type { ComponentChildren } from "preact";
import { useEffect, useState } from "preact/hooks";
import type { ListQuery, Page } from "../api/page";
import { useApp } from "../app/context";
import { count } from "../lib/format";
import { usePoll } from "../lib/poll";
import { setParameters } from "../lib/route";
import { unescapeName } from "../lib/text";
import { Loaded } from "./Loaded";
import { Table, type TableProps } from "./Table";

const pageSize = 50;
const typingTimeout = 200;

interface Props<Row> extends TableProps<Row> {
  load(query: ListQuery & { vhost?: string }): Promise<Page<Row>>;
  /** The values besides the query on which load depends. */
  inputs?: unknown[];
  /** More controls for the toolbar. */
  children?: ComponentChildren;
}

/** A List is a table that the broker searches, sorts and pages. Its state is in the route, so a view has at most one. */
export function List<Row>({ load, inputs = [], children, ...table }: Props<Row>) {
  const { parameters, vhost } = useApp();
  const search = parameters.get("search") ?? "";
  const regex = parameters.has("regex");
  const order = { sort: parameters.get("sort") ?? undefined, reverse: parameters.has("reverse") };
  const page = Math.max(parseInt(parameters.get("page") ?? "") || 1, 1);
  const query = { vhost, name: unescapeName(search), regex, ...order, page, pageSize };
  const list = usePoll(async () => {
    const answer = await load(query);
    const last = Math.max(answer.pageCount, 1);
    return page > last ? load({ ...query, page: last }) : answer; // the list has become shorter
  }, [JSON.stringify(query), ...inputs]);

  return (
    <div class="list">
      <div class="toolbar">
        <Search label={`Search ${table.label.toLowerCase()}`} value={search} />
        <label class="check">
          <input
            type="checkbox"
            checked={regex}
            onChange={() => setParameters({ regex: regex ? undefined : 1, page: undefined })}
          />{" "}
          Regular expression
        </label>
        {children}
        {list.data && <Pager {...list.data} />}
      </div>
      <Loaded from={list}>
        {({ items }) => (
          <Table
            {...table}
            rows={items}
            empty={search ? "Nothing matches the search." : table.empty}
            order={order}
            onOrder={({ sort, reverse }) => setParameters({ sort, reverse: reverse ? 1 : undefined, page: undefined })}
          />
        )}
      </Loaded>
    </div>
  );
}

export function Search({ label, value }: { label: string; value: string }) {
  const [typed, setTyped] = useState<string>(); // until the route has it
  useEffect(() => {
    if (typed === undefined) return;
    if (typed === value) return setTyped((current) => (current === value ? undefined : current));
    const timer = setTimeout(() => setParameters({ search: typed || undefined, page: undefined }), typingTimeout);
    return () => clearTimeout(timer);
  }, [typed, value]);
  return (
    <input
      type="search"
      aria-label={label}
      aria-keyshortcuts="/"
      placeholder={label}
      spellcheck={false}
      value={typed ?? value}
      onInput={(event) => setTyped(event.currentTarget.value)}
    />
  );
}

function Pager({ page, pageCount, filtered, items }: Page<unknown>) {
  const first = (page - 1) * pageSize + 1;
  if (pageCount <= 1) return <span class="pager">{count(filtered)} in all</span>;
  return (
    <span class="pager">
      {count(first)}–{count(first + items.length - 1)} of {count(filtered)}
      <button aria-label="Previous page" disabled={page <= 1} onClick={() => setParameters({ page: page - 1 })}>
        ‹
      </button>
      <button aria-label="Next page" disabled={page >= pageCount} onClick={() => setParameters({ page: page + 1 })}>
        ›
      </button>
    </span>
  );
}
