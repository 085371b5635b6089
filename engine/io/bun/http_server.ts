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
