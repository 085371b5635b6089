/**
 * jest runs test files one after another in a process, and loads the package again for each. What a finished file left
 * open would keep its directory locked and its port bound, so it is closed when a later file needs one of them.
 */
import { HOST_GLOBAL } from "./host_global.ts";

interface Handle extends AsyncDisposable {
  close(): Promise<void>;
}

interface Opened {
  /** The global object of the test file. */
  readonly realm: object;
  readonly close: () => Promise<void>;
}

const OPENED_KEY = Symbol.for("millrace: opened by jest files");

/** Returns `open` itself outside jest. */
export function acrossJestFiles<Open extends (...args: never[]) => Promise<Handle>>(open: Open): Open {
  const isTestFile = HOST_GLOBAL !== globalThis && process.env["JEST_WORKER_ID"] !== undefined;
  if (!isTestFile) return open;
  const opened = ((HOST_GLOBAL as { [OPENED_KEY]?: Set<Opened> })[OPENED_KEY] ??= new HOST_GLOBAL.Set());
  return (async (...args: never[]) => {
    const handle = await open(...args).catch(async (error: unknown) => {
      const earlier = [...opened].filter(({ realm }) => realm !== globalThis);
      if (earlier.length === 0 || !isTaken(error)) throw error;
      await Promise.allSettled(earlier.map(({ close }) => close()));
      return open(...args);
    });
    return tracked(handle, opened);
  }) as Open;
}

function isTaken(error: unknown): boolean {
  const { cause, code } = error as { code?: string; cause?: { code?: string } };
  return code === "LOCKED" || cause?.code === "EADDRINUSE";
}

/** Forgets a closed handle, which would otherwise keep all the memory of its test file. */
function tracked(handle: Handle, opened: Set<Opened>): Handle {
  const closeHandle = handle.close.bind(handle);
  const close = (): Promise<void> => closeHandle().finally(() => opened.delete(entry));
  const entry: Opened = { realm: globalThis, close };
  opened.add(entry);
  const property = { value: close, writable: true, configurable: true };
  return Object.defineProperties(handle, { close: property, [Symbol.asyncDispose]: property });
}
