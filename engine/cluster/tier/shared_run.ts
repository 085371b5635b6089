/** Runs `work` one call at a time. Callers share a run, but only one that begins after their call. */
export function sharedRun<Result>(work: () => Promise<Result>): () => Promise<Result> {
  let running: Promise<unknown> = Promise.resolve();
  let waiting: Promise<Result> | null = null;
  const begin = (): Promise<Result> => {
    waiting = null;
    return (running = work());
  };
  return () => (waiting ??= running.then(begin, begin));
}
