import { api, type Schema } from "../../api/client";
import { useApp, useNamed } from "../../app/context";
import { Card } from "../../components/Card";
import { numberColumn } from "../../components/columns";
import { DeleteObject } from "../../components/Consequences";
import { Facts, Pairs, Stats } from "../../components/Facts";
import { Form } from "../../components/Form";
import { Heading } from "../../components/Heading";
import { Loaded } from "../../components/Loaded";
import { Table } from "../../components/Table";
import { Code, Text } from "../../components/Text";
import { age, count, rate } from "../../lib/format";
import { usePoll } from "../../lib/poll";
import { navigate } from "../../lib/route";
import { EditRule, SwitchRule } from "./actions";
import { State } from "./Rules";
import { SampleFields, trySample } from "./sample";

async function findRule(vhost: string, name: string) {
  const { items } = await api.get("/v1/list/rules", { vhost, name });
  const rule = items.find((item) => item.name === name);
  if (!rule) throw new Error(`There is no rule “${name}”.`);
  return rule;
}

export function Rule() {
  const { has } = useApp();
  const { vhost, name } = useNamed();
  const rule = usePoll(() => findRule(vhost, name), []);
  return (
    <>
      <Heading
        title={name}
        note={
          <>
            Rule in virtual host <Text value={vhost} />
          </>
        }
      >
        {rule.data && has("policymaker") && (
          <>
            <SwitchRule rule={rule.data} />
            <EditRule rule={rule.data} />
            <DeleteObject
              object={{ kind: "Rule", vhost, name, owner: rule.data.owner }}
              noun="rule"
              also="Its own queue is deleted too."
              onDeleted={() => navigate("rules")}
            />
          </>
        )}
      </Heading>
      <Loaded from={rule}>{(r) => <Details of={r} />}</Loaded>
    </>
  );
}

const unlessZero = (n: number) => (n > 0 ? count(n) : undefined);

function Details({ of: r }: { of: Schema["Rule"] }) {
  const { sql, ...settings } = r.spec;
  const actions = r.actions.map((a, index) => ({ ...a, index, isForErrors: index === (r.spec.actions?.length ?? 0) }));
  return (
    <>
      <Stats
        of={{
          Rate: rate(r.rate),
          Lag: count(r.lag),
          Matched: count(r.matched),
          Selected: count(r.selected),
          Failed: count(r.failed),
        }}
      />
      <div class="columns">
        <Card title="Details">
          <Facts
            of={{
              Statement: <Code value={sql.replace(/\s+/g, " ")} />,
              State: <State of={r} />,
              Node: r.node,
              "Failed without error action": unlessZero(r.unhandled),
              "Dropped from its queue": unlessZero(r.dropped),
              "Set aside": r.setAside ? `${count(r.setAside)} in ${r.setAsideIn?.join(", ")}` : undefined,
              "Stopped loops": unlessZero(r.looped),
              "Last error": r.error,
              "Time of the error": r.errorAt && `${age(r.errorAt)} ago`,
            }}
          />
        </Card>
        <Card title="Settings">
          <Pairs of={settings} />
        </Card>
      </div>
      <Card title="Actions">
        <Table<(typeof actions)[number]>
          label="Actions"
          rows={actions}
          identify={(a) => [String(a.index)]}
          empty="The rule runs no actions now."
          columns={[
            { title: "Action", cell: (a) => (a.isForErrors ? `${a.name} (for errors)` : a.name) },
            numberColumn("Succeeded", (a) => a.succeeded),
            numberColumn("Failed", (a) => a.failed),
            numberColumn("Retried", (a) => a.retried),
          ]}
        />
      </Card>
      <Card title="What would it do with a message?">
        <Form submit="Test" onSubmit={(values) => trySample(r.name, r.spec, values)}>
          <SampleFields />
        </Form>
      </Card>
    </>
  );
}
