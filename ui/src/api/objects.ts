// Objects of the catalogue: users, permissions, roles, policies, links, rules and virtual hosts.

import { api, type Schema } from "./client";
import type { ListQuery, Page } from "./page";

interface Specs {
  User: Schema["UserSpec"];
  Permission: Schema["PermissionSpec"];
  Role: Schema["RoleSpec"];
  Ban: Schema["BanSpec"];
  TopicPolicy: Schema["TopicPolicySpec"];
  Policy: Schema["PolicySpec"];
  OperatorPolicy: Schema["PolicySpec"];
  Link: Schema["LinkSpec"];
  Rule: Schema["RuleSpec"];
  Trace: Schema["TraceSpec"];
  VirtualHost: Schema["VirtualHostSpec"];
}

export type Kind = keyof Specs;
export type Key<K extends Kind = Kind> = { kind: K; vhost?: string; name: string };
export type Stored<K extends Kind> = Key<K> & { spec: Specs[K]; owner?: string };

export async function listObjects<K extends Kind>(
  kind: K,
  query: ListQuery & { vhost?: string },
): Promise<Page<Stored<K>>> {
  const page = await api.get("/v1/list/objects", { ...query, kind });
  return page as unknown as Page<Stored<K>>;
}

/** findObjects returns the objects with exactly this name, in one virtual host or in all. */
export async function findObjects<K extends Kind>({ kind, vhost, name }: Key<K>): Promise<Stored<K>[]> {
  const { items } = await listObjects(kind, { vhost, name });
  return items.filter((object) => object.name === name);
}

/** accepted returns a result, and throws the reason of a refusal. */
export function accepted(result: Schema["Result"] | undefined): Schema["Result"] {
  if (!result || result.outcome === "refused" || result.outcome === "conflict") {
    throw new Error(result?.message ?? "The broker refused the change.");
  }
  return result;
}

async function apply(change: Schema["Change"], dryRun: boolean): Promise<Schema["Result"]> {
  const anyOwner = "*"; // changes an object and keeps its owner
  const { results } = await api.post("/v1/apply", { owner: anyOwner, changes: [change] }, { dryRun });
  return accepted(results[0]);
}

/** saveObject writes an object. With discard, a link or a rule may lose waiting messages, and a ban may get shorter. */
export function saveObject<K extends Kind>({ kind, vhost, name }: Key<K>, spec: Specs[K], discard = false) {
  return apply({ kind, vhost, name, spec, discard: discard || undefined }, false);
}

/** createObject is saveObject that does not overwrite an object of the same name. */
export async function createObject<K extends Kind>(key: Key<K>, spec: Specs[K]) {
  if ((await findObjects(key)).length > 0)
    throw new Error(`“${key.name}” exists already. Choose another name, or edit it.`);
  return saveObject(key, spec);
}

export function deleteObject({ kind, vhost, name }: Key, { dryRun = false, discard = false } = {}) {
  return apply({ kind, vhost, name, spec: {}, delete: "Always", discard: discard || undefined }, dryRun);
}
