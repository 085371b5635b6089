/** The input lines that held no record, so that a message can name a record's line. */
export class SkippedLines {
  /** Ascending. */
  readonly #numbers: number[] = [];

  /** The 1-based number of the line being read. */
  current(recordCount: number): number {
    return recordCount + this.#numbers.length + 1;
  }

  skipCurrent(recordCount: number): void {
    this.#numbers.push(this.current(recordCount));
  }

  lineOf(recordIndex: number): number {
    return this.#numbers.reduce((line, skipped) => (skipped <= line ? line + 1 : line), recordIndex + 1);
  }
}
