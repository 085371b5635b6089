/** How many entries of any Map or Set the job iterates over or copies. */
export async function visits(job: () => unknown): Promise<number> {
  let count = 0;
  const prototypes = [new Map(), new Set()].map(
    (each) => Object.getPrototypeOf(each.values()) as { next: () => unknown },
  );
  const originals = prototypes.map(({ next }) => next);
  prototypes.forEach((prototype, at) => {
    prototype.next = function () {
      count++;
      return originals[at]!.call(this);
    };
  });
  try {
    await job();
  } finally {
    prototypes.forEach((prototype, at) => (prototype.next = originals[at]!));
  }
  return count;
}
