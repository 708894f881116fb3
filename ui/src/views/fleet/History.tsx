import { api, type Schema } from "../../api/client";
import { useApp, useDefaultVhost } from "../../app/context";
import { Card } from "../../components/Card";
import { numberColumn } from "../../components/columns";
import { Heading } from "../../components/Heading";
import { Search } from "../../components/List";
import { None, Text } from "../../components/Text";
import { bytes } from "../../lib/format";
import { href } from "../../lib/route";
import { Pages } from "./Pages";
import { ago, InVhost, PointValue } from "./parts";

export function History() {
  const vhost = useDefaultVhost();
  const prefix = useApp().parameters.get("search") ?? "";
  return (
    <>
      <Heading title="History" note={<InVhost noun="Series of points" vhost={vhost} />} />
      <Card>
        <Pages<Schema["Series"]>
          label="Series"
          load={(page) => api.get("/v1/series/list", { vhost, prefix, ...page })}
          inputs={[vhost, prefix]}
          identify={(s) => s.name}
          empty={
            prefix
              ? "No name begins with this text."
              : "There are no series. A rule with the action history keeps the messages of a topic."
          }
          columns={[
            {
              title: "Name",
              cell: ({ name }) => (
                <a href={href("series", { vhost, name })}>
                  <Text value={name} />
                </a>
              ),
            },
            { title: "Last value", cell: (s) => (s.last ? <PointValue of={s.last} /> : <None />) },
            { title: "Updated", secondary: true, cell: (s) => (s.last ? ago(s.last.time!) : <None />) },
            numberColumn("Points", (s) => s.points),
            numberColumn("Size", (s) => s.bytes, { secondary: true, format: bytes }),
          ]}
        >
          <Search label="Beginning of a name" value={prefix} />
        </Pages>
      </Card>
    </>
  );
}
