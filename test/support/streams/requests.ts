/** Requests of the Durable Streams protocol, for a handler or a port. */

type Headers = Readonly<Record<string, string>>;
export type Send = (request: Request) => Promise<Response>;

export interface ServerEvent {
  readonly event: string;
  readonly data: string;
  readonly id: string;
}

export const JSON_BODY = { "content-type": "application/json" };
export const TEXT_BODY = { "content-type": "text/plain" };

export function requestsTo(base: string, send: Send, always: Headers = {}) {
  const call = (method: string, path: string, headers: Headers = {}, body?: string | Uint8Array<ArrayBuffer>) =>
    send(
      new Request(`${base}/${path}`, {
        method,
        headers: { ...always, ...headers },
        ...(body !== undefined && { body }),
      }),
    );
  return {
    call,
    put: (path: string, body?: string, headers: Headers = {}) => call("PUT", path, { ...JSON_BODY, ...headers }, body),
    post: (path: string, body?: string, headers: Headers = {}) =>
      call("POST", path, { ...JSON_BODY, ...headers }, body),
    get: (path: string, headers: Headers = {}) => call("GET", path, headers),
    text: async (path: string) => (await call("GET", path)).text(),
  };
}

export async function statusOf(response: Promise<Response>): Promise<number> {
  const { body, status } = await response;
  await body?.cancel();
  return status;
}

export async function offsetOf(response: Response | Promise<Response>): Promise<string> {
  return (await response).headers.get("stream-next-offset")!;
}

export async function* eventsOf(response: Response): AsyncGenerator<ServerEvent, void, undefined> {
  const decoder = new TextDecoder();
  let text = "";
  for await (const chunk of response.body!) {
    const blocks = (text + decoder.decode(chunk, { stream: true })).split("\n\n");
    text = blocks.pop()!;
    for (const lines of blocks.map((block) => block.split("\n"))) {
      const field = (name: string): string =>
        lines
          .flatMap((line) => (line.startsWith(`${name}:`) ? line.slice(name.length + 1).replace(/^ /, "") : []))
          .join("\n");
      if (field("event") !== "") yield { event: field("event"), data: field("data"), id: field("id") };
    }
  }
}

/** Skips control events. Null at the end. */
export async function nextData(events: AsyncGenerator<ServerEvent, void, undefined>): Promise<ServerEvent | null> {
  for (;;) {
    const { done, value } = await events.next();
    if (done === true || value.event === "data") return value ?? null;
  }
}
