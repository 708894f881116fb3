import type { ComponentChildren } from "preact";
import { isTable } from "../lib/json";
import { None, Text } from "./Text";

/** Facts lists labelled values. It leaves out undefined and empty ones, and treats strings as users' text. */
export function Facts({ of }: { of: Record<string, ComponentChildren> }) {
  return (
    <dl class="facts">
      {Object.entries(of)
        .filter(([, value]) => value !== undefined && value !== "")
        .map(([label, value]) => (
          <div key={label}>
            <dt>{label}</dt>
            <dd>{typeof value === "string" ? <Text value={value} /> : value}</dd>
          </div>
        ))}
    </dl>
  );
}

/** Stats shows the main figures of a view. */
export function Stats({ of }: { of: Record<string, string> }) {
  return (
    <dl class="stats">
      {Object.entries(of).map(([label, value]) => (
        <div key={label}>
          <dt>{label}</dt>
          <dd>{value}</dd>
        </div>
      ))}
    </dl>
  );
}

const maxShown = 200;

/** Value shows the beginning of a long text, and opens to all of it. */
function Value({ text }: { text: string }) {
  if (text.length <= maxShown) return <Text value={text} />;
  return (
    <details class="value">
      <summary>
        <Text value={`${[...text.slice(0, 80)].slice(0, 40).join("")}…`} />
      </summary>
      <Text value={text} kind="payload" />
    </details>
  );
}

/** Pairs shows arguments, headers or properties. Values are JSON, so that 5 and "5" differ. */
export function Pairs({ of = {} }: { of?: object }) {
  const pairs = Object.entries(of);
  if (pairs.length === 0) return <None />;
  return (
    <ul class="pairs">
      {pairs.map(([name, value]) => (
        <li key={name}>
          <span class="muted">
            <Text value={name} />:
          </span>{" "}
          {isTable(value) ? <Pairs of={value} /> : <Value text={JSON.stringify(value)} />}
        </li>
      ))}
    </ul>
  );
}
