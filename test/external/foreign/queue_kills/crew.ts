/** The processes that use the queue: three workers and an adder. */
import { readdirSync, readlinkSync } from "node:fs";
import { join } from "node:path";
import { Program } from "../../../support/programs/process.ts";
import { until } from "../../../support/programs/until.ts";
import { Journal } from "./journal.ts";

const WORKERS = 3;

export class Crew implements AsyncDisposable {
  readonly journal = new Journal();
  readonly workers: Program[];
  readonly #target: string;
  readonly #seed: number;
  #adder: Program;
  #orderedCount = 0;
  #addedCount = 0;

  constructor(target: string, seed: number) {
    this.#target = target;
    this.#seed = seed;
    this.workers = Array.from({ length: WORKERS }, () => this.#startWorker());
    this.#adder = this.#startAdder();
  }

  get all(): Program[] {
    return [...this.workers, this.#adder];
  }

  get addedCount(): number {
    const last = this.#adder.output.match(/(?<=^added )\d+(?=\n)/gm)?.at(-1);
    return (this.#addedCount = Number(last ?? this.#addedCount));
  }

  /** The process that has the segments of a shared directory open. */
  get owner(): Program | undefined {
    return this.all.find(({ pid }) =>
      openFilesOf(pid).some((path) => path.startsWith(this.#target) && path.endsWith(".log")),
    );
  }

  addUpTo(count: number): void {
    this.#orderedCount = count;
    this.#adder.write(`${count}\n`);
  }

  /** Also rejects when a process has ended by itself. */
  until(what: string, holds: () => boolean | Promise<boolean>): Promise<void> {
    return until(what, async () => {
      const ended = this.all.find(({ hasExited }) => hasExited);
      if (ended !== undefined) {
        throw new Error(`${ended.command[1]} has ended with ${await ended.exited}:\n${ended.output.slice(-3_000)}`);
      }
      this.journal.update();
      return holds();
    });
  }

  untilReady(): Promise<void> {
    return this.until("all processes are ready", () => this.all.every(({ output }) => /^ready$/m.test(output)));
  }

  /** Kills them at once, and starts others. */
  async replace(victims: readonly Program[]): Promise<void> {
    await Promise.all(victims.map((victim) => victim.kill()));
    for (const victim of victims) {
      if (victim === this.#adder) this.#adder = this.#startAdder();
      else this.workers[this.workers.indexOf(victim)] = this.#startWorker();
    }
  }

  async [Symbol.asyncDispose](): Promise<void> {
    await Promise.all(this.all.map((program) => program.kill()));
  }

  #startWorker(): Program {
    const worker = Program.start(this.#command("worker.ts"));
    this.journal.watch(worker);
    return worker;
  }

  #startAdder(): Program {
    const first = this.#orderedCount === 0 ? 1 : this.addedCount + 1;
    const adder = Program.start([...this.#command("adder.ts"), String(first)], { stdin: "pipe" });
    adder.write(`${this.#orderedCount}\n`);
    return adder;
  }

  #command(file: string): string[] {
    return [process.execPath, join(import.meta.dir, file), this.#target, String(this.#seed)];
  }
}

function openFilesOf(pid: number): string[] {
  return readdirSync(`/proc/${pid}/fd`).flatMap((fd) => {
    try {
      return readlinkSync(`/proc/${pid}/fd/${fd}`);
    } catch {
      return []; // closed meanwhile
    }
  });
}
