/** The bytes that the logs of one data directory have accepted and not settled. */
export class Backlog {
  /** Of all batches that are not written yet, whose arrays the logs hold. */
  unwrittenBytes = 0;
  /** Of the clients' batches that are not settled yet, also after their requests have timed out. */
  clientBytes = 0;
  /** Counts the times that `clientBytes` has fallen. */
  releaseCount = 0;
  #nextRelease: PromiseWithResolvers<void> | null = null;

  release(clientBytes: number): void {
    if (clientBytes === 0) return;
    this.clientBytes -= clientBytes;
    this.releaseCount++;
    this.#nextRelease?.resolve();
    this.#nextRelease = null;
  }

  nextRelease(): Promise<void> {
    return (this.#nextRelease ??= Promise.withResolvers()).promise;
  }
}
