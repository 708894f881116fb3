// The login at an identity provider. The tab keeps its secrets while it is away, and the broker redeems the code.

import { api, type Schema } from "../api/client";

const storageKey = "turnstone-login";

type Pending = Schema["LoginRedirect"] & { hash: string };

const redirectURI = () => location.origin + location.pathname;

/** leaveForProvider takes the tab to the identity provider. */
export async function leaveForProvider(): Promise<undefined> {
  const redirect = await api.post("/v1/login-provider", { redirectURI: redirectURI() });
  sessionStorage.setItem(storageKey, JSON.stringify({ ...redirect, hash: location.hash } satisfies Pending));
  location.assign(redirect.url);
}

export function isBackFromProvider(): boolean {
  return new URLSearchParams(location.search).has("state");
}

/** finishLogin logs in with the provider's answer in the URL, and returns to the view that the tab has left. */
export async function finishLogin(): Promise<Schema["Identity"]> {
  const answer = new URLSearchParams(location.search);
  const pending = JSON.parse(sessionStorage.getItem(storageKey) ?? "null") as Pending | null;
  sessionStorage.removeItem(storageKey);
  history.replaceState(null, "", redirectURI() + (pending?.hash ?? ""));
  if (!pending || pending.state !== answer.get("state"))
    throw new Error("This tab has not begun that login. Log in again.");
  const code = answer.get("code");
  if (!code)
    throw new Error(
      `The identity provider refuses the login: ${answer.get("error_description") ?? answer.get("error") ?? "it has sent no code"}`,
    );
  return api.post("/v1/login-code", { code, verifier: pending.verifier, redirectURI: redirectURI() });
}
