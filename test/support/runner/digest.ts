/** The line with which `bun test` begins a file's results. */
export const FILE_HEADING = /^(?:::group::)?(\S+\.ts):$/;
const RESULT = /^\((pass|fail|skip|todo)\) /;
const DURATION = / \[[\d.]+m?s\]$/;
const SUMMARY = /^(\d+ tests? (skipped|todo|failed):| *\d+ pass)$/;

/** Counts the results in the output of `bun test`, and passes on every line except those of passed tests. */
export class Digest {
  readonly #print: (line: string) => void;
  readonly #files = new Set<string>();
  #passed = 0;
  #failed = 0;
  #inSummary = false;
  #file: string | null = null;
  #printedFile: string | null = null;
  /** Lines after a pass without a duration. If a duration ends them, they were the rest of the test's name. */
  #held: string[] | null = null;

  constructor(print: (line: string) => void) {
    this.#print = print;
  }

  progress(fileCount: number): string {
    return `file ${this.#files.size} of ${fileCount}: ${this.#passed} passed, ${this.#failed} failed`;
  }

  add(line: string): void {
    if (this.#inSummary) return this.#print(line);
    if (line === "" || line === "::endgroup::") return;
    const file = FILE_HEADING.exec(line)?.[1];
    const result = RESULT.exec(line)?.[1];
    this.#inSummary = SUMMARY.test(line);
    if (this.#held !== null && file === undefined && result === undefined && !this.#inSummary) {
      if (DURATION.test(line)) this.#held = null;
      else this.#held.push(line);
      return;
    }
    this.flush();
    if (this.#inSummary) {
      this.#print(`\n${line}`);
    } else if (file !== undefined) {
      this.#files.add(file);
      this.#file = file;
    } else if (result === "pass") {
      this.#passed++;
      if (!DURATION.test(line)) this.#held = [];
    } else {
      if (result === "fail") this.#failed++;
      this.#printUnderHeading(line);
    }
  }

  flush(): void {
    for (const line of this.#held ?? []) this.#printUnderHeading(line);
    this.#held = null;
  }

  #printUnderHeading(line: string): void {
    if (this.#file !== this.#printedFile) this.#print(`\n${this.#file}:`);
    this.#printedFile = this.#file;
    this.#print(line);
  }
}
