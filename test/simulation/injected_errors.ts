export type InjectedCode = "EIO" | "EMFILE" | "ENOSPC";

const CODES = /\b(EIO|EMFILE|ENOSPC)\b/g;

/** The injectable errors that a message names. */
export function codesIn(message: string): InjectedCode[] {
  return (message.match(CODES) ?? []) as InjectedCode[];
}

/** The system errors that the simulation has injected into one machine. They explain failures of no other process. */
export class InjectedErrors {
  /** When each error ends, or has ended. */
  readonly #untilMs = new Map<InjectedCode, number>();

  inject(code: InjectedCode, untilMs: number): void {
    this.#untilMs.set(code, untilMs);
  }

  /** Forgets errors that have ended. They count until the next start, because they may have latched the disk. */
  processStarts(nowMs: number): void {
    for (const [code, untilMs] of this.#untilMs) if (untilMs <= nowMs) this.#untilMs.delete(code);
  }

  explains(message: string): boolean {
    const codes = codesIn(message);
    return codes.length > 0 && codes.every((code) => this.#untilMs.has(code));
  }
}
