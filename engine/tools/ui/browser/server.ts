import type { Session } from "./access_api.ts";
import type { ApiResponse, Api, ApiRequest } from "./api.ts";

/** The token is in localStorage, because browsers send cookies to every port of a host and on cross-site requests. */
const TOKEN_KEY = "millrace.token";

export interface View {
  /** Aborted when the user navigates away. */
  readonly signal: AbortSignal;
  readonly node: NonNullable<Session["node"]>;
}

/** Emits "session" when the current user may have changed. */
export const events = new EventTarget();
let session: Session | null = null;

/** No response arrived, so the broker may or may not have carried out the call. */
export class NoResponse extends Error {}

export async function call<Name extends keyof Api>(
  name: Name,
  request: ApiRequest<Name>,
  signal: AbortSignal | null = null,
): Promise<ApiResponse<Name>> {
  const token = localStorage.getItem(TOKEN_KEY);
  const headers = { "Content-Type": "application/json", ...(token && { Authorization: `Bearer ${token}` }) };
  const response = await fetch(`api/${name}`, { method: "POST", headers, body: JSON.stringify(request), signal }).catch(
    () => Promise.reject(new NoResponse("The broker does not respond.")),
  );
  if (response.ok) return (await response.json()) as ApiResponse<Name>;
  if (response.status === 401 && name !== "login" && name !== "session") await renewSession();
  const isJson = response.headers.get("Content-Type") === "application/json";
  throw new Error(isJson ? ((await response.json()) as { error: string }).error : await response.text());
}

export function knownSession(): Session | null {
  return session;
}

export function keepToken(token: string): void {
  localStorage.setItem(TOKEN_KEY, token.replace(/[^!-~]/g, ""));
}

export async function renewSession(): Promise<Session> {
  session = await call("session", {});
  events.dispatchEvent(new Event("session"));
  return session;
}

/** Waits for the delay and then until the tab is visible, so that hidden tabs do not poll the broker. */
export async function rest(delayMs: number): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, delayMs));
  while (document.hidden) {
    await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
  }
}
