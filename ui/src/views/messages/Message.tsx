import type { Schema } from "../../api/client";
import { Flags } from "../../components/Badge";
import { Facts, Pairs } from "../../components/Facts";
import { exchangeName } from "../../components/links";
import { Text } from "../../components/Text";
import { bytes } from "../../lib/format";

/** The page asks for at most this much of a payload that it only looks at. */
export const maxPayloadBytes = 16_384;

type Props = { message: Schema["Message"] };

export function Message({ message }: Props) {
  const { headers, ...properties } = message.properties;
  const all = { ...properties, ...message.mqtt };
  const address = message.protocol.startsWith("mqtt")
    ? { Topic: message.topic, QoS: message.qos }
    : { Exchange: exchangeName(message.exchange), "Routing key": message.routingKey };
  return (
    <article class="message">
      <Facts
        of={{
          ...address,
          "Dead letter": message.deathReason,
          Error: message.error,
          Properties: Object.keys(all).length > 0 ? <Pairs of={all} /> : undefined,
          Headers: headers && <Pairs of={headers} />,
          Payload: (
            <Flags
              of={{
                [bytes(message.payloadBytes)]: true,
                base64: message.payloadEncoding === "base64",
                truncated: message.truncated,
                redelivered: message.redelivered,
                retained: message.retain,
              }}
            />
          ),
        }}
      />
      <pre>
        <Text value={message.payload} kind="payload" />
      </pre>
    </article>
  );
}

/** MessageSummary shows the beginning of a payload, and opens to the whole message. */
export function MessageSummary({ message }: Props) {
  return (
    <details class="payload">
      <summary>
        <Text value={message.payload.slice(0, 120).replace(/\s+/g, " ") || "(empty)"} kind="payload" />
      </summary>
      <Message message={message} />
    </details>
  );
}
