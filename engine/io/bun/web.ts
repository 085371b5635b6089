/** Bun's web APIs: file URLs, the bundler, the HTTP server. */

export function readFileAt(url: URL): Promise<string> {
  return Bun.file(url).text();
}

/** One minified script from TypeScript sources in memory, keyed by their absolute paths. */
export async function bundleScript(entry: string, files: Record<string, string>): Promise<string> {
  const { outputs } = await Bun.build({ entrypoints: [entry], files, minify: true });
  return outputs[0].text();
}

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
