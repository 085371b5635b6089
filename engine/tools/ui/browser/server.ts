import type { Answer, Api, Ask, Session } from "./api.ts";

/** Not a cookie: those go to every port of a host, and with requests that other sites cause. */
const TOKEN_KEY = "millrace.token";

export interface View {
  /** Aborted when the user goes elsewhere. */
  readonly signal: AbortSignal;
  readonly node: NonNullable<Session["node"]>;
}

/** Tells "session" when the user may have become another. */
export const events = new EventTarget();
let session: Session | null = null;

export async function call<Name extends keyof Api>(
  name: Name,
  ask: Ask<Name>,
  signal: AbortSignal | null = null,
): Promise<Answer<Name>> {
  const token = localStorage.getItem(TOKEN_KEY);
  const headers = { "Content-Type": "application/json", ...(token && { Authorization: `Bearer ${token}` }) };
  const response = await fetch(`api/${name}`, { method: "POST", headers, body: JSON.stringify(ask), signal })
    .catch(() => Promise.reject(new Error("The broker does not respond.")));
  if (response.ok) return await response.json() as Answer<Name>;
  if (response.status === 401 && name !== "login" && name !== "session") await renewSession();
  const isJson = response.headers.get("Content-Type") === "application/json";
  throw new Error(isJson ? (await response.json() as { error: string }).error : await response.text());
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

/** Resolves after the time, and not while the tab is hidden: that costs the broker nothing. */
export async function rest(delayMs: number): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, delayMs));
  while (document.hidden) {
    await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
  }
}
