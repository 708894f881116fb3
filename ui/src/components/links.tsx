import { href } from "../lib/route";
import { Text } from "./Text";

interface Named {
  vhost: string;
  name: string;
}

export const exchangeName = (name: string) => name || "(default exchange)";

export function QueueLink({ vhost, name }: Named) {
  return (
    <a href={href("queue", { vhost, name })}>
      <Text value={name} />
    </a>
  );
}

export function ExchangeLink({ vhost, name }: Named) {
  return (
    <a href={href("exchange", { vhost, name })}>
      <Text value={exchangeName(name)} />
    </a>
  );
}

export function SessionLink({ vhost, name }: Named) {
  return (
    <a href={href("session", { vhost, name })}>
      <Text value={name} />
    </a>
  );
}

export function DeviceLink({ vhost, name }: Named) {
  return (
    <a href={href("device", { vhost, name })}>
      <Text value={name} />
    </a>
  );
}

export function JobLink({ vhost, name }: Named) {
  return (
    <a href={href("job", { vhost, name })}>
      <Text value={name} />
    </a>
  );
}

export function ConnectionLink({ id, label }: { id: number; label: string }) {
  return (
    <a href={href("connection", { id })}>
      <Text value={label} />
    </a>
  );
}
