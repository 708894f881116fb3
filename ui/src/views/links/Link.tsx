import { api, type Schema } from "../../api/client";
import { useApp, useNamed } from "../../app/context";
import { Card } from "../../components/Card";
import { numberColumn } from "../../components/columns";
import { DeleteObject } from "../../components/Consequences";
import { Facts, Pairs, Stats } from "../../components/Facts";
import { Heading } from "../../components/Heading";
import { Loaded } from "../../components/Loaded";
import { Table } from "../../components/Table";
import { Text } from "../../components/Text";
import { age, count, rate } from "../../lib/format";
import { usePoll } from "../../lib/poll";
import { navigate } from "../../lib/route";
import { EditLink, PauseLink } from "./actions";
import { presentError, sourceOf, State, targetOf } from "./Links";

async function findLink(vhost: string, name: string) {
  const { items } = await api.get("/v1/list/links", { vhost, name });
  const link = items.find((item) => item.name === name);
  if (!link) throw new Error(`There is no link “${name}”. A link of mode once is deleted when it has finished.`);
  return link;
}

export function Link() {
  const { has } = useApp();
  const { vhost, name } = useNamed();
  const link = usePoll(() => findLink(vhost, name), []);
  return (
    <>
      <Heading
        title={name}
        note={
          <>
            Link in virtual host <Text value={vhost} />
          </>
        }
      >
        {link.data && has("policymaker") && (
          <>
            <PauseLink link={link.data} />
            <EditLink link={link.data} />
            <DeleteObject
              object={{ kind: "Link", vhost, name, owner: link.data.owner }}
              noun="link"
              also="The link moves no more messages."
              onDeleted={() => navigate("links")}
            />
          </>
        )}
      </Heading>
      <Loaded from={link}>
        {(l) => (
          <>
            <Stats of={{ Rate: rate(l.rate), Lag: count(l.lag), Moved: count(l.moved), Refused: count(l.refused) }} />
            <div class="columns">
              <Card title="Details">
                <Facts
                  of={{
                    State: <State of={l} />,
                    Node: l.node,
                    Source: sourceOf(l.spec),
                    Target: targetOf(l.spec),
                    Remaining: l.remaining === undefined ? undefined : count(l.remaining),
                    "Set aside": l.setAside ? `${count(l.setAside)} in ${l.setAsideIn?.join(", ")}` : undefined,
                    "Stopped loops": l.looped > 0 ? count(l.looped) : undefined,
                    "Last error": l.error,
                    "Time of the error": l.errorAt && `${age(l.errorAt)} ago`,
                  }}
                />
              </Card>
              <Card title="Settings">
                <Pairs of={l.spec} />
              </Card>
            </div>
            <Card title="Flows">
              <Table<Schema["LinkFlow"]>
                label="Flows"
                rows={l.flows}
                identify={(f) => [f.direction, f.exchange, f.queue]}
                empty="The link has no flows now."
                columns={[
                  { title: "Direction", cell: (f) => f.direction },
                  l.spec.mode === "federate" && { title: "Exchange", cell: (f) => f.exchange },
                  l.spec.mode === "federate" && { title: "Queue", cell: (f) => f.queue },
                  { title: "State", cell: (f) => <State of={f} /> },
                  numberColumn("Rate", (f) => f.rate, { format: rate }),
                  numberColumn("Lag", (f) => f.lag),
                  numberColumn("Moved", (f) => f.moved, { secondary: true }),
                  { title: "Error", secondary: true, cell: presentError },
                ]}
              />
            </Card>
          </>
        )}
      </Loaded>
    </>
  );
}
