// The part of CBOR (RFC 8949) that fleet provisioning uses: unsigned integers, text and maps.
import assert from "node:assert/strict";

const [unsigned, text, map] = [0, 3, 5];
const [indefinite, stop] = [31, 0xff];

function head(type, n) {
  if (n < 24) return Buffer.of((type << 5) | n);
  return n < 256 ? Buffer.of((type << 5) | 24, n) : Buffer.of((type << 5) | 25, n >> 8, n & 255);
}

// Encodes a string, or an object of such values. With open, maps have no length, as some encoders for devices write them.
export function encode(value, { open = false } = {}) {
  if (typeof value === "string") return Buffer.concat([head(text, Buffer.byteLength(value)), Buffer.from(value)]);
  const items = Object.entries(value).flat().map((item) => encode(item, { open }));
  return Buffer.concat(open ? [Buffer.of((map << 5) | indefinite), ...items, Buffer.of(stop)] : [head(map, items.length / 2), ...items]);
}

export function decode(bytes) {
  let offset = 0;
  const take = (n) => bytes.subarray(offset, (offset += n));
  function item() {
    const [first] = take(1);
    const [type, info] = [first >> 5, first & 31];
    const n = info < 24 ? info : info === indefinite ? Infinity : take(1 << (info - 24)).reduce((sum, byte) => sum * 256 + byte, 0);
    if (type === unsigned) return n;
    if (type === text) return take(n).toString();
    assert.equal(type, map, `the major type in ${bytes.toString("hex")}`);
    const entries = [];
    while (entries.length < n && bytes[offset] !== stop) entries.push([item(), item()]);
    if (n === Infinity) take(1);
    return Object.fromEntries(entries);
  }
  const value = item();
  assert.equal(offset, bytes.length);
  return value;
}
