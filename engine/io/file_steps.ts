/**
 * File operations as generators, so the same code can run synchronously (`runNow`: recovery, tools) or without blocking
 * the event loop (`runSoon`). A failed step throws inside the generator. Other code may run at every `yield*`.
 */
import { assert } from "../core/base/assert.ts";
import { DiskFault, KafkaError } from "../core/model/errors.ts";
import { endOfTick } from "./async/turn.ts";
import type { Clock } from "./clock.ts";
import type { Disk, DiskFile, PathFacts, Soon } from "./disk.ts";

export interface Step<Result = unknown> {
  now(): Result;
  soon(): Soon<Result>;
}

export type Steps<Result = void> = Generator<Step, Result, unknown>;

export function runNow<Result>(steps: Steps<Result>): Result {
  let next = steps.next();
  while (next.done !== true) {
    let result: unknown;
    try {
      result = next.value.now();
    } catch (error) {
      next = steps.throw(error);
      continue;
    }
    next = steps.next(result);
  }
  return next.value;
}

/** Once `reason` is set, no step begins and the generator does not go on: the run rejects with it. */
export interface Stop {
  readonly reason: Error | null;
}

/** Synchronous for as long as the steps are. */
export function runSoon<Result>(steps: Steps<Result>, stop?: Stop): Soon<Result> {
  return goOn(steps, steps.next(), stop);
}

function goOn<Result>(steps: Steps<Result>, first: IteratorResult<Step, Result>, stop?: Stop): Soon<Result> {
  let next = first;
  while (next.done !== true) {
    let result: unknown;
    try {
      result = next.value.soon();
    } catch (error) {
      next = steps.throw(error);
      continue;
    }
    if (result instanceof Promise) return goOnAfter(result, steps, stop);
    next = steps.next(result);
  }
  return next.value;
}

function goOnAfter<Result>(step: Promise<unknown>, steps: Steps<Result>, stop?: Stop): Promise<Result> {
  const unlessStopped = (): Steps<Result> => {
    if (stop?.reason != null) throw stop.reason;
    return steps;
  };
  return step.then(
    (result) => goOn(steps, unlessStopped().next(result), stop),
    (error: unknown) => goOn(steps, unlessStopped().throw(error), stop),
  );
}

/** Like `then`, but synchronous if the value is already available. */
export function andThen<A, B>(first: Soon<A>, then: (first: A) => Soon<B>): Soon<B> {
  return first instanceof Promise ? first.then(then) : then(first);
}

/** Like `catch`, but also for synchronous work. */
export function attempt<A, B = void>(work: () => Soon<A>, failed: (error: unknown) => Soon<B>): Soon<A | B> {
  try {
    const result = work();
    return result instanceof Promise ? result.catch(failed) : result;
  } catch (error) {
    return failed(error);
  }
}

/** For work whose failure is reported elsewhere: by the appends that it rejects, or by the disk's latch. */
export function unattended(work: Soon<void>): void {
  if (work instanceof Promise) work.catch(throwIfUnexpected);
}

function throwIfUnexpected(error: unknown): void {
  if (!(error instanceof KafkaError)) throw error;
}

function* step<Result>(now: () => Result, soon: () => Soon<Result>): Steps<Result> {
  return (yield { now, soon }) as Result;
}

export function* inOrder(...all: readonly Steps[]): Steps {
  for (const steps of all) yield* steps;
}

/** For steps that only save later work. */
export function* unlessDiskFault(steps: Steps): Steps {
  try {
    yield* steps;
  } catch (error) {
    if (!(error instanceof DiskFault)) throw error;
  }
}

/** For work that has begun already. Under `runNow`, it must also have ended. */
export function waitFor<Result>(work: Soon<Result>): Steps<Result> {
  const now = (): Result => {
    assert(!(work instanceof Promise), "work on a thread is waited for");
    return work;
  };
  return step(now, () => work);
}

/** Lets the event loop do other work between two parts of a long computation. */
export function pause(clock: Clock): Steps {
  return step(
    () => {},
    () => endOfTick(clock),
  );
}

export function create(file: DiskFile, ifThere: "refuse" | "keep"): Steps {
  return step(
    () => file.create(ifThere),
    () => file.createSoon(ifThere),
  );
}

export function write(file: DiskFile, pieces: readonly Uint8Array[], position: number): Steps {
  return step(
    () => file.write(pieces, position),
    () => file.writeSoon(pieces, position),
  );
}

export function truncate(file: DiskFile, size: number): Steps {
  return step(
    () => file.truncate(size),
    () => file.truncateSoon(size),
  );
}

export function rename(file: DiskFile, path: string): Steps {
  return step(
    () => file.renameTo(path),
    () => file.renameToSoon(path),
  );
}

export function remove(file: DiskFile): Steps {
  return step(
    () => file.remove(),
    () => file.removeSoon(),
  );
}

export function stat(disk: Disk, path: string): Steps<PathFacts | null> {
  return step(
    () => disk.stat(path),
    () => disk.statSoon(path),
  );
}

export function makeDirectory(disk: Disk, path: string): Steps {
  return step(
    () => disk.makeDirectory(path),
    () => disk.makeDirectorySoon(path),
  );
}

/** Lets the next read of the range find it in the page cache. Only a disk with threads does anything. */
export function warm(disk: Disk, file: DiskFile, position: number, length: number): Steps {
  return step(
    () => {},
    () => (disk.hasThreads ? file.warm(position, length) : undefined),
  );
}

export function replaceFile(disk: Disk, path: string, bytes: Uint8Array): Steps {
  const now = (): void => disk.replaceFile(path, bytes);
  return step(now, () => (disk.hasThreads ? disk.replaceFileLater(path, bytes) : now()));
}

export function syncDirectory(disk: Disk, dir: string): Steps {
  const now = (): void => disk.syncDirectory(dir);
  return step(now, () => (disk.hasThreads ? disk.syncDirectoryLater(dir) : now()));
}

/** For work that no append waits for: off the loop even where the disk has no threads. */
export function syncDirectoryLater(disk: Disk, dir: string): Steps {
  return step(
    () => disk.syncDirectory(dir),
    () => disk.syncDirectoryLater(dir),
  );
}

const COPY_BYTES = 1 << 20;

/** Creates `target` with the first `sizeBytes` of `source`. The caller fsyncs it. */
export function* copy(disk: Disk, source: DiskFile, target: DiskFile, sizeBytes = Infinity): Steps {
  const size = Math.min(sizeBytes, source.size());
  const piece = new Uint8Array(Math.min(size, COPY_BYTES));
  yield* create(target, "refuse");
  for (let at = 0; at < size; at += piece.length) {
    const length = Math.min(piece.length, size - at);
    yield* warm(disk, source, at, length);
    yield* write(target, [piece.subarray(0, source.read(piece, 0, length, at))], at);
  }
}
