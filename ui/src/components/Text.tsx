import { escapeName, splitText } from "../lib/text";

/** A table may cut a name that is longer than this. Its tooltip is then whole. */
const shortName = 16;

/** Text shows a user's text: isolated from the direction of its surroundings, and with invisible characters marked. */
export function Text({ value, kind = "name" }: { value: string; kind?: "name" | "payload" }) {
  return (
    <bdi
      dir="ltr"
      class={kind === "name" ? "name" : undefined}
      title={kind === "name" && value.length > shortName ? escapeName(value) : undefined}
    >
      {splitText(value, kind).map((part, i) => (i % 2 === 0 ? part : <span class="escape">{part}</span>))}
    </bdi>
  );
}

export function Code({ value }: { value?: string }) {
  return value ? (
    <code>
      <Text value={value} />
    </code>
  ) : (
    <None />
  );
}

export function None() {
  return <span class="muted">–</span>;
}
