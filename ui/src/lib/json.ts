// JSON without rounding. Headers and arguments hold integers of 64 bits, such as ids, and a number has only 53.

declare global {
  interface JSON {
    /** Older browsers lack these two, and round. */
    rawJSON?(text: string): object;
    isRawJSON?(value: unknown): boolean;
  }
}

/** The fields of the admin API that hold users' values. The page shows and sends these, but does not calculate with them. */
const tables = new Set(["headers", "arguments", "definition", "effective", "queueArguments", "consumerArguments"]);

/** parseExact is JSON.parse, but a large integer becomes an object that JSON.stringify writes with the same digits. */
export function parseExact(text: string) {
  return JSON.parse(text, (_, value, { source = "" }: { source?: string } = {}) =>
    /^-?\d+$/.test(source) && !Number.isSafeInteger(value) ? (JSON.rawJSON?.(source) ?? value) : value,
  );
}

/** parseAnswer parses an answer of the broker. Large integers are exact in tables, and numbers elsewhere. */
export function parseAnswer(text: string) {
  return /\d{16}/.test(text) ? roundOutsideTables(parseExact(text)) : JSON.parse(text);
}

/** isTable reports whether a parsed value is a JSON object. */
export function isTable(value: unknown): value is object {
  return typeof value === "object" && value !== null && !Array.isArray(value) && !JSON.isRawJSON?.(value);
}

function roundOutsideTables(value: unknown): unknown {
  if (JSON.isRawJSON?.(value)) return Number(JSON.stringify(value));
  if (Array.isArray(value)) return value.map(roundOutsideTables);
  if (!isTable(value)) return value;
  return Object.fromEntries(
    Object.entries(value).map(([name, field]) => [name, tables.has(name) ? field : roundOutsideTables(field)]),
  );
}

/** A string, a punctuation mark, or a number or literal. */
const token = /"(?:[^"\\]|\\.)*"|[{}[\],:]|[^\s"{}[\],:]+/g;

const opens = (part?: string) => part === "{" || part === "[";
const closes = (part?: string) => part === "}" || part === "]";

/** memberText returns a member of a JSON object as indented text. It converts no number, so all keep their digits in every browser. */
export function memberText(json: string, name: string): string {
  const parts: string[] = json.match(token) ?? [];
  let depth = 0;
  const at = parts.findIndex((part, i) => {
    depth += Number(opens(part)) - Number(closes(part));
    return depth === 1 && part === JSON.stringify(name) && parts[i + 1] === ":";
  });
  let text = "";
  depth = 0;
  for (let i = at + 2; at >= 0 && i < parts.length && (text === "" || depth > 0); i++) {
    const part = parts[i]!;
    const before = parts[i - 1];
    if (closes(part)) depth--;
    if (text !== "" && (before === "," || opens(before) !== closes(part))) text += `\n${"  ".repeat(depth)}`;
    text += part === ":" ? ": " : part.startsWith('"') ? JSON.stringify(JSON.parse(part)) : part;
    if (opens(part)) depth++;
  }
  return text;
}
