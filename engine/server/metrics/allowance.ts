/** How many things of one kind may be on a page: each costs Prometheus memory for hours. */
export class Allowance {
  #left: number;
  leftOut = 0;

  constructor(countMax: number) {
    this.#left = countMax;
  }

  /** False: this one is left out. */
  take(): boolean {
    if (this.#left-- > 0) return true;
    this.leftOut++;
    return false;
  }
}
