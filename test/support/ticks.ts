/** The most by which `count` changes in one tick of the event loop, while the job runs. */
export async function mostInOneTick(count: () => number, job: () => unknown): Promise<number> {
  let most = 0;
  let last = count();
  let isRunning = true;
  const look = (): void => {
    const now = count();
    [most, last] = [Math.max(most, Math.abs(now - last)), now];
    if (isRunning) setImmediate(look);
  };
  look();
  try {
    await job();
  } finally {
    isRunning = false;
  }
  look();
  return most;
}
