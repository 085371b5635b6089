import type { Clock } from "../../../engine/io/clock.ts";
import { ObjectStoreError, rangesOf } from "../../../engine/io/object_store.ts";
import type { ListedObject, ObjectStore } from "../../../engine/io/object_store.ts";

export interface ObjectCall {
  readonly caller: string;
  readonly operation: "put" | "get" | "remove" | "list";
  readonly key: string;
  /** Whether the store has executed the call, so that only the response is outstanding. */
  readonly isDone: boolean;
}

export interface SimulatedObjectClient extends ObjectStore {
  pendingCalls(): string[];
}

const PART_BYTES = 4096;

/** An in-memory object store shared by all simulated nodes. A call makes no progress once its caller's clock stops. */
export class SimulatedBucket {
  readonly objects = new Map<string, Uint8Array>();
  /** The keys of incomplete uploads. */
  readonly unfinished = new Set<string>();
  /** Runs before and after each call, and returns that step's duration in ms, or "fail". */
  onStep: (call: ObjectCall) => number | "fail" = () => 1;

  clientOf(caller: string, clock: Clock): SimulatedObjectClient {
    const waits = new Map<() => void, ObjectCall>();
    let isClosed = false;
    const step = async (call: ObjectCall): Promise<void> => {
      const outcome = this.onStep(call);
      const { promise, resolve } = Promise.withResolvers<void>();
      waits.set(resolve, call);
      if (isClosed) resolve();
      else clock.after(outcome === "fail" ? 1 : outcome, resolve);
      await promise.finally(() => waits.delete(resolve));
      if (outcome === "fail" || isClosed) throw new ObjectStoreError(`${call.operation} ${call.key}: status 503`);
    };
    const call = async <Result>(
      operation: ObjectCall["operation"],
      key: string,
      work: () => Result | Promise<Result>,
    ) => {
      await step({ caller, operation, key, isDone: false });
      const result = await work();
      await step({ caller, operation, key, isDone: true });
      return result;
    };
    const { objects, unfinished } = this;
    return {
      name: "the simulated bucket",
      put: (key, source) =>
        call("put", key, async () => {
          const parts: Uint8Array[] = [];
          unfinished.add(key);
          for (const range of rangesOf(source.sizeBytes, PART_BYTES)) parts.push(await source.read(range));
          await step({ caller, operation: "put", key, isDone: false });
          unfinished.delete(key);
          objects.set(key, Buffer.concat(parts));
        }),
      get: (key, range) =>
        call("get", key, () => {
          const whole = objects.get(key);
          if (whole === undefined) throw new ObjectStoreError(`get ${key}: NoSuchKey`, true);
          const { length, position } = range ?? { position: 0, length: whole.length };
          if (position + length > whole.length) throw new ObjectStoreError(`get ${key}: InvalidRange`);
          return new Uint8Array(whole.subarray(position, position + length));
        }),
      remove: (key) => call("remove", key, () => void objects.delete(key)),
      removeUnfinished: (key) => call("remove", key, () => void unfinished.delete(key)),
      async *list(folder): AsyncGenerator<ListedObject> {
        const all = await call("list", folder, () => [...objects].filter(([key]) => key.startsWith(folder)));
        for (const [key, { length }] of all) yield { key, sizeBytes: length };
      },
      close() {
        isClosed = true;
        for (const end of waits.keys()) end();
      },
      pendingCalls: () => [...waits.values()].map(({ key, operation }) => `an object call: ${operation} ${key}`),
    };
  }
}
