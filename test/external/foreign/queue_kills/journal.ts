/** Every run of a handler, from the output of the workers, which outlives them. */
import type { Program } from "../../../support/programs/process.ts";
import type { JobValue } from "./jobs.ts";

export interface Step {
  readonly run: number;
  readonly state: "working" | "failed" | "returned" | "committing" | "committed" | "refused";
  readonly atMs: number;
  /** Of the error that has refused the commit. */
  readonly code?: string;
}

/** With its last step. */
export interface Run extends JobValue, Step {
  readonly worker: Program;
  readonly attempt: number;
  readonly startMs: number;
}

export const isUnfinished = ({ state }: Run): boolean => state === "working" || state === "committing";

export class Journal {
  readonly runs: Run[] = [];
  /** By the job's number. */
  readonly ofJob = new Map<number, Run[]>();
  /** What the workers have printed besides. */
  readonly remarks: string[] = [];
  readonly #workers = new Map<Program, { readonly runs: Run[]; readLength: number }>();

  watch(worker: Program): void {
    worker.keepsAll = true;
    this.#workers.set(worker, { runs: [], readLength: 0 });
  }

  update(): this {
    for (const [worker, seen] of this.#workers) {
      const text = worker.output.slice(seen.readLength);
      seen.readLength += text.lastIndexOf("\n") + 1;
      for (const line of text.split("\n").slice(0, -1)) {
        if (line.startsWith('{"run"')) this.#note(worker, seen.runs, JSON.parse(line) as Run);
        else if (line !== "ready") this.remarks.push(line);
      }
    }
    return this;
  }

  unfinishedOf(workers: readonly Program[]): Run[] {
    this.update();
    return workers.flatMap((worker) => this.#workers.get(worker)?.runs.filter(isUnfinished) ?? []);
  }

  #note(worker: Program, own: Run[], step: Run): void {
    if (step.state !== "working") return void Object.assign(own[step.run]!, step);
    const run = { ...step, worker, startMs: step.atMs };
    for (const runs of [own, this.runs, this.ofJob.getOrInsert(run.number, [])]) runs.push(run);
  }
}
