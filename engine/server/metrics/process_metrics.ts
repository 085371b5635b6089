import { Durations } from "../../core/base/durations.ts";
import type { Exposition } from "./exposition.ts";
import type { Clock } from "../../io/clock.ts";
import { processDescriptorLimit } from "../../io/system/disk_descriptors.ts";
import { openDescriptors } from "../../io/system/open_descriptors.ts";
import { releaseVersion } from "../../io/system/version.ts";

/** Event loop stalls longer than this interval are always detected; shorter ones are sampled. */
const LOOP_SAMPLE_MS = 50;

/** The standard Prometheus process metrics, and event loop lag. */
export class ProcessMetrics {
  readonly #clock: Clock;
  readonly #loopDelays = new Durations();
  readonly #version = releaseVersion();
  readonly #descriptorsMax = processDescriptorLimit();

  constructor(clock: Clock) {
    this.#clock = clock;
    this.#watchLoop();
  }

  addTo(exposition: Exposition): void {
    const { system, user } = process.cpuUsage();
    const build = { version: this.#version, bun: process.versions.bun };
    exposition.gauge("millrace_build_info", "Millrace and Bun versions").add(1, build);
    exposition.counter("process_cpu_seconds_total", "Processor time").add((user + system) / 1e6);
    exposition.gauge("process_resident_memory_bytes", "Memory in use").add(process.memoryUsage.rss());
    exposition.gauge("process_start_time_seconds", "Start, since 1970").add(performance.timeOrigin / 1000);
    exposition.gauge("process_open_fds", "Open files and sockets").add(openDescriptors());
    exposition.gauge("process_max_fds", "Limit on open files and sockets").add(this.#descriptorsMax);
    exposition
      .family("millrace_event_loop_delay_seconds", "summary", "Event loop lag")
      .addSeconds(this.#loopDelays, this.#clock.monotonicMs());
    // Deno cannot measure one thread.
    const loop = (process as Partial<typeof process>).threadCpuUsage?.();
    if (loop === undefined) return;
    exposition
      .counter("millrace_event_loop_cpu_seconds_total", "Processor time of the event loop's thread")
      .add((loop.user + loop.system) / 1e6);
  }

  #watchLoop(): void {
    const dueMs = this.#clock.monotonicMs() + LOOP_SAMPLE_MS;
    this.#clock.after(LOOP_SAMPLE_MS, () => {
      const nowMs = this.#clock.monotonicMs();
      this.#loopDelays.add(Math.max(0, nowMs - dueMs), nowMs);
      this.#watchLoop();
    });
  }
}
