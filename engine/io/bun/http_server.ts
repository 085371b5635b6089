import type { TlsMaterial } from "../../../native/tls.ts";

export interface FetchServerOptions {
  readonly hostname: string;
  readonly port: number;
  readonly maxRequestBodySize: number;
  readonly fetch: (request: Request) => Promise<Response>;
}

/** Requests may take any time. Throws if the port is taken. */
export function serveFetch(options: FetchServerOptions): Bun.Server<undefined> {
  return Bun.serve({ ...options, idleTimeout: 0 });
}

/** Also ends a connection whose client has stopped reading. */
const IDLE_SECONDS = 30;

/** For clients that are not trusted. `fetch` limits the bodies. Throws if the port is taken. */
export function serveRequests(
  { host, port }: { readonly host: string; readonly port: number },
  material: TlsMaterial | null,
  fetch: (request: Request) => Promise<Response>,
): Bun.Server<undefined> {
  const tls = material && {
    key: material.key,
    cert: material.chain.join("\n"),
    minVersion: material.versionMin,
    maxVersion: material.versionMax,
    ...(material.passphrase !== "" && { passphrase: material.passphrase }),
    ...(material.ciphers !== "" && { ciphers: material.ciphers }),
  };
  const hostname = host === "" ? "0.0.0.0" : host;
  // In development mode, an error's response would show source code.
  return Bun.serve({
    hostname,
    port,
    fetch,
    idleTimeout: IDLE_SECONDS,
    development: false,
    reusePort: false,
    ...(tls && { tls }),
  });
}
