/** Limits the items of one kind in a scrape, because each series costs Prometheus memory for hours. */
export class Allowance {
  #left: number;
  leftOut = 0;

  constructor(countMax: number) {
    this.#left = countMax;
  }

  /** Returns false if the item must be omitted. */
  take(): boolean {
    if (this.#left-- > 0) return true;
    this.leftOut++;
    return false;
  }
}
