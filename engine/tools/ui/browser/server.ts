import type { Session } from "./access_api.ts";
import type { ApiResponse, Api, ApiRequest } from "./api.ts";

/** The token is in localStorage, because browsers send cookies to every port of a host and on cross-site requests. */
const TOKEN_KEY = "millrace.token";
/** Above the 30 seconds for which the server waits for a broker, so that its more exact error comes first. */
const CALL_MS_MAX = 45_000;
/** The statuses with which a proxy reports that it has no response from the broker. */
const PROXY_STATUSES = [502, 503, 504];

export interface View {
  /** Aborted when the user navigates away. */
  readonly signal: AbortSignal;
  readonly node: NonNullable<Session["node"]>;
}

/** Emits "session" when the current user may have changed. */
export const events = new EventTarget();
let session: Session | null = null;
/** The token of `session`. Another tab may have stored a newer one, but no call may act as a user who is not shown. */
let sessionToken = "";

/** No response arrived, so the broker may or may not have carried out the call. */
export class NoResponse extends Error {}

class Unauthenticated extends Error {}

/** If the session has ended, a call with a `signal` continues when the user has signed in again. */
export async function call<Name extends keyof Api>(
  name: Name,
  request: ApiRequest<Name>,
  signal: AbortSignal | null = null,
): Promise<ApiResponse<Name>> {
  for (;;) {
    const token = sessionToken;
    try {
      return await post(name, request, token, signal);
    } catch (error) {
      if (!(error instanceof Unauthenticated) || name === "login") throw error;
      // If this fails, the next call is refused too, and asks again.
      await renewSession().catch(() => {});
      if (signal === null) throw error;
      await untilSignedIn(signal);
      if (signal.aborted || token === sessionToken) throw error;
    }
  }
}

async function post<Name extends keyof Api>(
  name: Name,
  request: ApiRequest<Name>,
  token: string,
  stop: AbortSignal | null = null,
): Promise<ApiResponse<Name>> {
  const headers = { "Content-Type": "application/json", ...(token && { Authorization: `Bearer ${token}` }) };
  const signal = AbortSignal.any([AbortSignal.timeout(CALL_MS_MAX), ...(stop === null ? [] : [stop])]);
  const body = JSON.stringify(request);
  const response = await fetch(`api/${name}`, { method: "POST", headers, body, signal }).catch(noResponse);
  if (response.ok) return (await response.json().catch(noResponse)) as ApiResponse<Name>;
  const { status } = response;
  const isJson = response.headers.get("Content-Type")?.startsWith("application/json") === true;
  const { error } = (isJson ? await response.json().catch(noResponse) : {}) as { error?: string };
  const isFromBroker = status === 503 && error !== undefined;
  if (PROXY_STATUSES.includes(status) && !isFromBroker) noResponse();
  const message = error ?? ((!isJson && (await response.text().catch(noResponse))) || `HTTP status ${status}`);
  throw status === 401 ? new Unauthenticated(message) : new Error(message);
}

function noResponse(): never {
  throw new NoResponse("The broker does not respond.");
}

async function untilSignedIn(signal: AbortSignal): Promise<void> {
  const waiting = new AbortController();
  await new Promise<void>((resolve) => {
    const check = (): void => void ((signal.aborted || session?.node !== null) && resolve());
    events.addEventListener("session", check, { signal: waiting.signal });
    signal.addEventListener("abort", check, { signal: waiting.signal });
    check();
  });
  waiting.abort();
}

export function knownSession(): Session | null {
  return session;
}

/** The broker no longer accepts the token, although the user has not signed out. */
export function hasSessionEnded(): boolean {
  return session?.node === null && sessionToken !== "";
}

function storedToken(): string {
  return localStorage.getItem(TOKEN_KEY) ?? "";
}

export function keepToken(token: string): void {
  localStorage.setItem(TOKEN_KEY, token.replace(/[^!-~]/g, ""));
}

export async function renewSession(): Promise<Session> {
  const token = storedToken();
  const renewed = await post("session", {}, token);
  if (token !== storedToken()) return renewSession();
  adopt(renewed, token);
  return renewed;
}

function adopt(renewed: Session, token: string): void {
  session = renewed;
  sessionToken = token;
  events.dispatchEvent(new Event("session"));
}

/** Takes effect at once, also if the broker is down. It then ends the unused session by itself. */
export function signOut(): void {
  post("logout", {}, sessionToken).catch(() => {});
  localStorage.removeItem(TOKEN_KEY);
  forgetUser();
}

function forgetUser(): void {
  if (session === null) return;
  adopt({ ...session, user: null, mayChange: false, node: session.isOpen ? session.node : null }, "");
}

/** Follows the other tabs: at once if one signs out, and through `renew` if one signs in. */
export function followOtherTabs(renew: () => void): void {
  addEventListener("storage", () => {
    if (storedToken() === sessionToken) return;
    if (storedToken() === "") forgetUser();
    else renew();
  });
}

/** Waits for the delay and then until the tab is visible, so that hidden tabs do not poll the broker. */
export async function rest(delayMs: number): Promise<void> {
  await new Promise((resolve) => setTimeout(resolve, delayMs));
  while (document.hidden) {
    await new Promise((resolve) => document.addEventListener("visibilitychange", resolve, { once: true }));
  }
}
