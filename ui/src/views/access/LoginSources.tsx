import { api, type Schema } from "../../api/client";
import { useApp } from "../../app/context";
import { Action } from "../../components/Action";
import { Card } from "../../components/Card";
import { numberColumn } from "../../components/columns";
import { Heading } from "../../components/Heading";
import { Loaded } from "../../components/Loaded";
import { Table } from "../../components/Table";
import { usePoll } from "../../lib/poll";

async function clearCache() {
  await api.delete("/v1/login-cache");
  return "Cleared the cache.";
}

export function LoginSources() {
  const editable = useApp().has("administrator");
  const sources = usePoll(() => api.get("/v1/login-sources"), []);
  return (
    <>
      <Heading title="Login sources" note="The broker asks them in this order. The counts are this node’s.">
        {editable && (
          <Action label="Clear cache" title="Clear the cache of the login sources?" run={clearCache}>
            <p>All nodes ask their sources again at the next login. Open connections stay.</p>
          </Action>
        )}
      </Heading>
      <Card>
        <Loaded from={sources}>
          {(rows) => (
            <Table<Schema["LoginSource"]>
              label="Login sources"
              rows={rows}
              identify={(s) => s.name}
              empty="The broker has only its own users. The configuration key auth.sources adds others."
              columns={[
                { title: "Name", cell: (s) => s.name },
                { title: "Kind", cell: (s) => s.kind },
                { title: "Listeners", secondary: true, cell: (s) => s.listeners?.join(", ") ?? "all" },
                { title: "Virtual hosts", secondary: true, cell: (s) => s.virtualHosts?.join(", ") ?? "all" },
                numberColumn("Admitted", (s) => s.admitted),
                numberColumn("Refused", (s) => s.refused, { secondary: true }),
                numberColumn("Unknown", (s) => s.unknown, { secondary: true }),
                numberColumn("No answer", (s) => s.failed),
              ]}
            />
          )}
        </Loaded>
      </Card>
    </>
  );
}
