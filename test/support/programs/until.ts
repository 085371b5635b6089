/** Only against hanging: what is waited for comes, however slow the machine is. */
const WAIT_MS_MAX = 300_000;
const LOOK_MS = 10;

/** Resolves when `holds`; rejects with `what` when that seems to be never. */
export async function until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
  const deadline = performance.now() + WAIT_MS_MAX;
  while (!(await holds())) {
    if (performance.now() > deadline) throw new Error(`not in ${WAIT_MS_MAX} ms: ${what}`);
    await Bun.sleep(LOOK_MS);
  }
}
