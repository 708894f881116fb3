// The admin API. Paths, parameters, bodies and results have the types of broker/internal/admin/httpapi/openapi.json.

import { parseAnswer } from "../lib/json";
import type { components, paths } from "./schema";

export type Schema = components["schemas"];

type Method = "get" | "put" | "post" | "delete";
type Path<M extends Method> = {
  [P in keyof paths]: paths[P][M] extends { responses: unknown } ? P : never;
}[keyof paths];
type Json<T> = T extends { content: { "application/json": infer Value } } ? Value : never;
/** The order of a list comes from the route, so it can be any string. The broker checks it. */
type AnyOrder<Q> = { [Name in keyof Q]: Name extends "sort" ? string : Q[Name] };
type Query<Operation> = Operation extends { parameters: { query?: infer Q } } ? AnyOrder<Q> : never;
type Body<Operation> = Operation extends { requestBody?: infer B } ? Json<B> : never;
type Result<Operation> = Operation extends { responses: { 200: infer R } } ? Json<R> : never;

/** An ApiError is a refusal by the broker, or with the status 0 a request without an answer. */
export class ApiError extends Error {
  constructor(
    message: string,
    readonly status: number,
  ) {
    super(message);
  }
}

/** loginEvents emits "ended" when the broker no longer accepts the login. */
export const loginEvents = new EventTarget();

// The script is PREFIX/ui/assets/NAME.js, whether the document is PREFIX/ or PREFIX/ui/.
const script = import.meta.url;

/** urlOf returns the URL of a path of the broker, behind the prefix of the page. */
export function urlOf(path: string, query: object = {}): URL {
  const url = new URL(`../..${path}`, script);
  for (const [name, value] of Object.entries(query)) {
    if (value !== undefined) url.searchParams.set(name, String(value));
  }
  return url;
}

/** send returns a successful response, and throws an ApiError otherwise. The body is JSON. */
export async function send(method: Method, path: keyof paths, query?: object, body?: BodyInit): Promise<Response> {
  const headers = {
    "X-Requested-With": "turnstone",
    ...(body !== undefined && { "Content-Type": "application/json" }),
  };
  const response = await fetch(urlOf(path, query), {
    method: method.toUpperCase(),
    headers,
    body,
    cache: "no-store",
  }).catch(() => {
    throw new ApiError("The broker does not answer. Check that it runs and that the network is up.", 0);
  });
  if (response.ok) return response;
  if (response.status === 401 && method + path !== "post/v1/login") loginEvents.dispatchEvent(new Event("ended"));
  const refusal: Partial<Schema["Error"]> | null = await response.json().catch(() => null);
  throw new ApiError(
    refusal?.error ?? `The request failed with status ${response.status}. Check the proxy in front of the broker.`,
    response.status,
  );
}

function withoutBody<M extends "get" | "delete">(method: M) {
  return async <P extends Path<M>>(path: P, query?: Query<paths[P][M]>): Promise<Result<paths[P][M]>> =>
    parseAnswer(await (await send(method, path, query as object)).text());
}

function withBody<M extends "put" | "post">(method: M) {
  return async <P extends Path<M>>(
    path: P,
    body: Body<paths[P][M]>,
    query?: Query<paths[P][M]>,
  ): Promise<Result<paths[P][M]>> =>
    parseAnswer(await (await send(method, path, query as object, JSON.stringify(body))).text());
}

export const api = {
  get: withoutBody("get"),
  delete: withoutBody("delete"),
  put: withBody("put"),
  post: withBody("post"),
};
