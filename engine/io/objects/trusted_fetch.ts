/** `fetch` with the CAs of AWS_CA_BUNDLE. Each runtime takes them in another way. */
import { readFileSync } from "node:fs";
import type { IncomingMessage } from "node:http";
import type * as Https from "node:https";
import { Readable, pipeline } from "node:stream";
import { UsageError } from "../../core/model/errors.ts";
import { ignore } from "../async/wait.ts";
import { isCertificate, pemBlocks } from "../pki/pem.ts";
import { variable } from "./s3_values.ts";
import type { Environment } from "./s3_values.ts";

export interface FetchOptions {
  readonly method: string;
  readonly headers: Headers;
  readonly body: Uint8Array | ReadableStream | Blob | undefined;
  readonly signal: AbortSignal;
}

/** Follows no redirect. */
export type Fetch = (url: URL, options: FetchOptions) => Promise<Pick<Response, ResponsePart>>;
type ResponsePart = "arrayBuffer" | "body" | "headers" | "status";

interface DenoGlobal {
  readonly Deno?: { createHttpClient(options: { readonly caCerts: readonly string[] }): object };
}

/** The certificates as PEM, or null if the variable is not set. Throws UsageError. */
export function readCaBundle(env: Environment): string[] | null {
  const path = variable(env, "AWS_CA_BUNDLE");
  if (path === undefined) return null;
  let reason = "it has no certificate";
  try {
    const certificates = pemBlocks(readFileSync(path, "latin1")).filter(isCertificate);
    if (certificates.length > 0) return certificates;
  } catch (error) {
    reason = `it cannot be read (${(error as NodeJS.ErrnoException).code})`;
  }
  throw new UsageError(`AWS_CA_BUNDLE=${path}: ${reason}. Name a PEM file with the store's CA, or unset the variable`);
}

export function trustedFetch(ca: string[] | null): Fetch {
  const fetchWith =
    (trust: object): Fetch =>
    (url, options) =>
      fetch(url, { ...options, ...trust, duplex: "half", redirect: "manual" } as RequestInit);
  if (ca === null) return fetchWith({});
  if (process.versions["bun"] !== undefined) return fetchWith({ tls: { ca } });
  const { Deno } = globalThis as DenoGlobal;
  if (Deno !== undefined) return fetchWith({ client: Deno.createHttpClient({ caCerts: ca }) });
  return (url, options) => (url.protocol === "https:" ? requestOverTls(url, options, ca) : fetchWith({})(url, options));
}

/** The `fetch` of Node.js takes no CA. */
async function requestOverTls(url: URL, options: FetchOptions, ca: string[]): ReturnType<Fetch> {
  const { body, headers, method, signal } = options;
  const https = require("node:https") as typeof Https;
  const message = await new Promise<IncomingMessage>((resolve, reject) => {
    const request = https.request(url, { ca, method, signal, headers: Object.fromEntries(headers) }, resolve);
    request.on("error", reject);
    if (body instanceof ReadableStream) pipeline(Readable.from(body), request, ignore);
    else request.end(body);
  });
  const stream = Readable.toWeb(message) as unknown as ReadableStream<Uint8Array<ArrayBuffer>>;
  return {
    status: message.statusCode!,
    headers: new Headers(Object.entries(message.headers).map(([name, value]) => [name, String(value)])),
    body: stream,
    arrayBuffer: () => new Response(stream).arrayBuffer(),
  };
}
