/**
 * Resolves host names without starving the disk. Bun runs getaddrinfo on the threads that also run node:fs, one for
 * each core, and a name server that does not answer holds a thread for many seconds.
 */
import { ignore } from "../async/wait.ts";

export type Addresses = readonly { readonly address: string }[];

/** After this long, the name server is also asked directly, which takes no thread. */
const SLOW_MS = 250;

/** By name. They run one after the other. */
const systemLookups = new Map<string, Promise<Addresses>>();
let latest: Promise<unknown> = Promise.resolve();

/** Only the system's resolver can say that a name does not exist, because it has more sources than DNS. */
export function lookup(host: string): Promise<Addresses> {
  return new Promise((resolve, reject) => {
    const timer = setTimeout(() => {
      Bun.dns.lookup(host, { backend: "c-ares", socketType: "tcp" }).then(resolve, ignore);
    }, SLOW_MS);
    void systemLookup(host)
      .then(resolve, reject)
      .finally(() => clearTimeout(timer));
  });
}

/** Not from Bun's own cache, which keeps an address for 30 s after a machine has moved. */
function systemLookup(host: string): Promise<Addresses> {
  const pending = systemLookups.get(host);
  if (pending !== undefined) return pending;
  const found = latest
    .then(() => Bun.dns.lookup(host, { backend: "system", socketType: "tcp" }))
    .finally(() => systemLookups.delete(host));
  systemLookups.set(host, found);
  latest = found.catch(ignore);
  return found;
}
