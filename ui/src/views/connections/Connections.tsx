import { api, type Schema } from "../../api/client";
import { Flags } from "../../components/Badge";
import { Card } from "../../components/Card";
import { numberColumn, useVhostColumn } from "../../components/columns";
import { Heading } from "../../components/Heading";
import { ConnectionLink } from "../../components/links";
import { List } from "../../components/List";
import { None } from "../../components/Text";
import { age, bytes } from "../../lib/format";
import { connectionName, hasChannels, State } from "./state";

const throughput = (n: number) => `${bytes(n)}/s`;
const channels = numberColumn<Schema["Connection"]>("Channels", (c) => c.channels ?? 0, {
  sort: "channels",
  secondary: true,
});

export function Connections() {
  return (
    <>
      <Heading title="Connections" note="Clients of AMQP, MQTT, STOMP and OpenWire." />
      <Card>
        <List<Schema["Connection"]>
          label="Connections"
          load={(query) => api.get("/v1/list/connections", query)}
          identify={(c) => c.id}
          empty="No client is connected."
          columns={[
            { title: "Client", sort: "name", cell: (c) => <ConnectionLink id={c.id} label={connectionName(c)} /> },
            { title: "Address", sort: "peer", secondary: true, cell: (c) => c.peer },
            useVhostColumn(),
            { title: "User", sort: "user", secondary: true, cell: (c) => c.user },
            {
              title: "Protocol",
              sort: "protocol",
              secondary: true,
              cell: (c) => <Flags of={{ [c.protocol]: true, TLS: c.tls }} />,
            },
            { title: "State", sort: "blocked", cell: (c) => <State blocked={c.blocked} /> },
            { ...channels, cell: (c) => (hasChannels(c) ? channels.cell(c) : <None />) },
            numberColumn("From client", (c) => c.receiveRate, {
              sort: "receiveRate",
              secondary: true,
              format: throughput,
            }),
            numberColumn("To client", (c) => c.sendRate, { sort: "sendRate", secondary: true, format: throughput }),
            { title: "Age", sort: "since", kind: "number", secondary: true, cell: (c) => age(c.since) },
          ]}
        />
      </Card>
    </>
  );
}
