import { api, type Schema } from "../../api/client";
import { useApp } from "../../app/context";
import { Action } from "../../components/Action";
import { Card } from "../../components/Card";
import { Facts, Pairs, Stats } from "../../components/Facts";
import { TextField } from "../../components/fields";
import { Heading } from "../../components/Heading";
import { SessionLink } from "../../components/links";
import { Loaded } from "../../components/Loaded";
import { Notice } from "../../components/Notice";
import { Table } from "../../components/Table";
import { age, bytes, count, duration } from "../../lib/format";
import { usePoll } from "../../lib/poll";
import { navigate } from "../../lib/route";
import type { Values } from "../../lib/values";
import { channelTable } from "./Channels";
import { Consumers } from "./Consumers";
import { connectionName, hasChannels, State, WhyBlocked } from "./state";

type Props = { connection: Schema["Connection"] };

export function Connection() {
  const { parameters, has } = useApp();
  const id = Number(parameters.get("id"));
  const details = usePoll(async () => {
    const [connection, channels, consumers] = await Promise.all([
      api.get("/v1/connection", { id }),
      api.get("/v1/list/channels", { connection: id }),
      api.get("/v1/list/consumers", { connection: id }),
    ]);
    return { connection, channels: channels.items, consumers: consumers.items };
  }, []);
  const connection = details.data?.connection;
  return (
    <>
      <Heading title={connection ? connectionName(connection) : "Connection"} note={`Connection ${id}`}>
        {connection && has("administrator") && <Close connection={connection} />}
      </Heading>
      <Loaded from={details}>
        {({ connection: c, channels, consumers }) => (
          <>
            <WhyBlocked blocked={c.blocked} />
            <Stats
              of={{
                "From client": `${bytes(c.receiveRate)}/s`,
                "To client": `${bytes(c.sendRate)}/s`,
                Received: bytes(c.receivedBytes),
                Sent: bytes(c.sentBytes),
                ...(hasChannels(c) ? { Channels: count(channels.length) } : { Consumers: count(consumers.length) }),
                Age: age(c.since),
              }}
            />
            <div class="columns">
              <Details connection={c} />
              <Card title="Client properties">
                <Pairs of={c.properties} />
              </Card>
            </div>
            {channels.length > 0 && (
              <Card title="Channels">
                <Table {...channelTable} rows={channels} />
              </Card>
            )}
            {consumers.length > 0 && (
              <Card title="Consumers">
                <Consumers consumers={consumers} show="queue" />
              </Card>
            )}
          </>
        )}
      </Loaded>
    </>
  );
}

function Details({ connection: c }: Props) {
  const isMQTT = c.protocol.toLowerCase().startsWith("mqtt");
  return (
    <Card title="Details">
      <Facts
        of={{
          State: <State blocked={c.blocked} />,
          Protocol: c.protocol,
          User: c.user,
          "Login source": c.loginSource ?? "internal",
          "Virtual host": c.vhost,
          Session: c.clientID && isMQTT ? <SessionLink vhost={c.vhost} name={c.clientID} /> : undefined,
          "Client ID": isMQTT ? undefined : c.clientID,
          Address: c.peer,
          Listener: c.local,
          Authentication: c.mechanism,
          TLS: c.tls ? [c.tlsVersion, c.tlsCipher].join(" ").trim() || "On" : "Off",
          Heartbeat: c.heartbeatSeconds > 0 ? duration(c.heartbeatSeconds) : "Off",
        }}
      />
    </Card>
  );
}

function Close({ connection }: Props) {
  async function run(values: Values) {
    await api.delete("/v1/connection", { id: connection.id, reason: values.text("reason") || undefined });
    navigate("connections");
    return "Closed the connection.";
  }
  return (
    <Action label="Close connection" title={`Close connection “${connectionName(connection)}”?`} danger run={run}>
      <Notice tone="warn">
        Its unacknowledged messages return to their queues, and its exclusive queues are deleted. The client may connect
        again.
      </Notice>
      <TextField label="Reason" name="reason" hint="The client gets this text, if its protocol allows it." />
    </Action>
  );
}
