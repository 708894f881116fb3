import { api, type Schema } from "../../api/client";
import { useApp } from "../../app/context";
import { Badge } from "../../components/Badge";
import { Card } from "../../components/Card";
import { numberColumn, useVhostColumn } from "../../components/columns";
import { Heading } from "../../components/Heading";
import { List } from "../../components/List";
import type { Tone } from "../../components/Notice";
import { Text } from "../../components/Text";
import { rate } from "../../lib/format";
import { href } from "../../lib/route";
import { EditRule } from "./actions";

type Rule = Schema["Rule"];

export function Rules() {
  return (
    <>
      <Heading title="Rules" note="A rule selects and reshapes messages with SQL, and acts on the results.">
        {useApp().has("policymaker") && <EditRule />}
      </Heading>
      <Card>
        <List<Rule>
          label="Rules"
          load={(query) => api.get("/v1/list/rules", query)}
          identify={(r) => [r.vhost, r.name]}
          empty="There are no rules."
          columns={[
            {
              title: "Name",
              sort: "name",
              cell: ({ vhost, name }) => (
                <a href={href("rule", { vhost, name })}>
                  <Text value={name} />
                </a>
              ),
            },
            useVhostColumn(),
            { title: "State", sort: "state", cell: (r) => <State of={r} /> },
            { title: "Node", sort: "node", secondary: true, cell: (r) => r.node },
            numberColumn("Matched", (r) => r.matched, { sort: "matched", secondary: true }),
            numberColumn("Selected", (r) => r.selected, { sort: "selected", secondary: true }),
            numberColumn("Failed", (r) => r.failed, { sort: "failed" }),
            numberColumn("Rate", (r) => r.rate, { sort: "rate", format: rate }),
            numberColumn("Lag", (r) => r.lag, { sort: "lag" }),
            { title: "Last error", secondary: true, cell: (r) => r.error },
          ]}
        />
      </Card>
    </>
  );
}

const tones: Record<Rule["state"], Tone> = { starting: "warn", running: "good", retrying: "bad", disabled: "plain" };

export function State({ of }: { of: Rule }) {
  return <Badge tone={tones[of.state]}>{of.state}</Badge>;
}
