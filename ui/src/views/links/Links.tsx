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
import { EditLink } from "./actions";

type Link = Schema["Link"];
type Progress = Schema["LinkProgress"];

export function Links() {
  return (
    <>
      <Heading title="Links" note="A link moves messages between this broker, other brokers and web services.">
        {useApp().has("policymaker") && <EditLink />}
      </Heading>
      <Card>
        <List<Link>
          label="Links"
          load={(query) => api.get("/v1/list/links", query)}
          identify={(l) => [l.vhost, l.name]}
          empty="There are no links."
          columns={[
            {
              title: "Name",
              sort: "name",
              cell: ({ vhost, name }) => (
                <a href={href("link", { vhost, name })}>
                  <Text value={name} />
                </a>
              ),
            },
            useVhostColumn(),
            { title: "Source", secondary: true, cell: (l) => sourceOf(l.spec) },
            { title: "Target", secondary: true, cell: (l) => targetOf(l.spec) },
            { title: "State", sort: "state", cell: (l) => <State of={l} /> },
            { title: "Node", sort: "node", secondary: true, cell: (l) => l.node },
            numberColumn("Rate", (l) => l.rate, { sort: "rate", format: rate }),
            numberColumn("Lag", (l) => l.lag, { sort: "lag" }),
            { title: "Error", secondary: true, cell: presentError },
          ]}
        />
      </Card>
    </>
  );
}

const tones: Record<Progress["state"], Tone> = {
  starting: "warn",
  running: "good",
  idle: "plain",
  retrying: "bad",
  paused: "plain",
};

export function State({ of }: { of: Progress }) {
  return <Badge tone={tones[of.state]}>{of.state}</Badge>;
}

/** presentError returns the last error unless it has passed. */
export const presentError = (p: Progress) => (p.state === "retrying" ? p.error : undefined);

/** wordsOf names an end. It leaves out the path of a web service, which often has a token. */
function wordsOf(end: Schema["LinkEnd"] = {}, otherwise = ""): string {
  const place = end.urls?.[0]?.replace(/^((?:http|ws)s?:\/\/[^/?#]*).*/is, "$1") ?? end.vhost ?? "";
  return `${place} ${end.queue ?? end.exchange ?? end.address ?? end.topic ?? otherwise}`.trim() || "(this broker)";
}

export const sourceOf = ({ source, topics = [] }: Link["spec"]) =>
  wordsOf(source, topics.map((t) => (t.sourcePrefix ?? "") + t.filter).join(", "));
export const targetOf = ({ target }: Link["spec"]) => wordsOf(target);
