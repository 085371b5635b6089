import { Codec, codecName } from "../../core/model/compression.ts";
import type { LatencySummary } from "./histogram.ts";
import { conditionNotes, conditionsText } from "./conditions_text.ts";
import { figuresOf, foreignShare } from "./load_result.ts";
import type { LoadResult, RunFacts } from "./load_result.ts";
import type { LoadPlan } from "./plan.ts";
import { bytesText, counted, millisText, shortNumber } from "../shell/units.ts";

const LABEL_COLUMN = 12;
/** Java's are long; what a broker was told stands at the end. */
const COMMAND_SHOWN = 240;
/** Of its one processor: above it the generator may be what was measured. */
export const GENERATOR_BUSY = 0.9;
/** Of all processors' time. */
const STEAL_NOTABLE = 0.01;
const FOREIGN_NOTABLE = 0.12;
/** Of the rate that was asked for: less was not reached. */
const RATE_REACHED = 0.97;

/** What was done, in a line. */
export function planText(plan: LoadPlan): string {
  const topics = plan.topics === 1 ? "" : `${plan.topics} topics of `;
  const consumers = plan.consumers === 0 ? "" : `, ${counted(plan.consumers, "consumer")} a partition`;
  const pace = plan.rate === null
    ? `closed loop, ${plan.inFlight} in flight`
    : `open loop, ${shortNumber(plan.rate)} records/s`;
  const acks = plan.kind === "fetch" ? "" : `, acks=${plan.acks === -1 ? "all" : plan.acks}`;
  const batch = plan.batchBytes < plan.recordBytes
    ? "one a batch" : `batches of ${bytesText(plan.batchBytes)}`;
  const codec = plan.codec === Codec.none ? "uncompressed" : codecName(plan.codec);
  const connections = counted(plan.connections, "connection");
  return `${plan.kind}: ${topics}${counted(plan.partitions, "partition")}, ` +
    `records of ${bytesText(plan.recordBytes)}, ${batch}, ${codec}${acks}, ` +
    `${connections}${consumers}, ${pace}`;
}

export function latencyText(summary: LatencySummary): string {
  const parts = summary.percentiles.map(({ percentile, ms }) => `p${percentile} ${millisText(ms)}`);
  return `${parts.join("  ")}  max ${millisText(summary.maxMs)}  of ${shortNumber(summary.count)}`;
}

/** The report of one load for a terminal. */
export function loadText(result: LoadResult, facts: RunFacts): string {
  const figures = figuresOf(result);
  const { usage, target } = result;
  const rows: [string, string][] = [
    ["load", planText(result.plan)],
    ["broker", brokerText(result)],
    ["measured", `${shortNumber(result.counted.records)} records in ${shortNumber(result.seconds)} s`],
    ["throughput", `${shortNumber(figures.recordsPerSecond)} records/s, ` +
      `${shortNumber(figures.megabytesPerSecond)} MB/s${packedText(result.plan)}, ` +
      `${shortNumber(figures.requestsPerSecond)} requests/s`],
  ];
  if (result.consumed !== null) {
    rows.push(["consumed", `${shortNumber(result.consumed.records / result.seconds)} records/s`]);
  }
  if (result.latency !== null) rows.push(["latency", latencyText(result.latency)]);
  if (result.endToEnd !== null) rows.push(["end to end", latencyText(result.endToEnd)]);
  if (result.lateness !== null) rows.push(["sent late by", latencyText(result.lateness)]);
  if (usage.brokerCpuSeconds !== null) {
    const bytes = usage.brokerResidentBytes;
    const resident = bytes === null ? "" : `, ${bytesText(bytes)} resident`;
    const served = result.plan.consumers > 0 ? ", its consumers' fetches included" : "";
    const perGib = `${shortNumber(figures.brokerCpuSecondsPerGib)} s/GiB${packedText(result.plan)}`;
    const perRequest = `${shortNumber(figures.brokerCpuMicrosPerRequest)} us a request${served}`;
    rows.push(["broker CPU", `${perGib}, ${perRequest}${resident}`]);
  }
  rows.push(["generator", `${shortNumber(figures.generatorCores)} of one core`]);
  rows.push(["check", result.check.problem ?? checkText(result)]);
  rows.push(["machine", machineText(facts)]);
  const when = `millrace ${facts.version}, ${facts.startedAt}, seed ${result.plan.seed}`;
  rows.push(["run", `${when}: ${facts.commandLine}`]);
  if (target.pid !== null) {
    const command = target.commandLine ?? "";
    const end = command.length > COMMAND_SHOWN ? `... ${command.slice(-COMMAND_SHOWN)}` : command;
    rows.push(["", `broker's process ${target.pid}: ${end}`]);
  }
  const notes = [...notesOf(result), ...conditionNotes(facts.conditions)].map((note) => `note: ${note}\n`);
  return rows.map(([label, text]) => `${label.padEnd(LABEL_COLUMN)} ${text}\n`).join("") + notes.join("");
}

/** Batches count as they travel. */
function packedText(plan: LoadPlan): string {
  return plan.codec === Codec.none ? "" : " compressed";
}

export function brokerText({ target }: LoadResult): string {
  const configs = Object.entries(target.topicConfigs).map(([name, value]) => `, ${name}=${value}`).join("");
  const where = target.pid === null ? "not on this machine, or not to be seen" : "on this machine";
  return `${target.address} (${where}), ${counted(target.nodes, "node")}, ` +
    `Produce v${target.produceVersion}, Fetch v${target.fetchVersion}${configs}`;
}

function checkText({ check, plan }: LoadResult): string {
  const requests = counted(check.sentRequests, "request");
  if (plan.kind === "fetch") return `${requests}, all answered with the batch that was asked for`;
  if (plan.acks === 0) {
    return `${requests} sent with acks=0; ${shortNumber(check.storedRecords)} records are there`;
  }
  const records = shortNumber(check.storedRecords);
  return `${requests}, all acknowledged; their ${records} records are there`;
}

/** A table: the first column is aligned to the left, and the others to the right. */
export function alignedLines(rows: readonly (readonly string[])[]): string[] {
  const widths = rows[0]!.map((_, column) => Math.max(...rows.map((row) => row[column]!.length)));
  return rows.map((row) => row.map((cell, column) =>
    column === 0 ? cell.padEnd(widths[0]!) : cell.padStart(widths[column]!)).join("  "));
}

export function machineText({ machine, conditions }: RunFacts): string {
  const known = conditionsText(conditions);
  const size = `${counted(machine.processors, "processor")}, ${bytesText(machine.memoryBytes)}`;
  const named = `${machine.processor}, ${size}, ${machine.system}, ${machine.runtime}`;
  return known === "" ? named : `${named}; ${known}`;
}

/** What a reader should know before believing the figures. */
export function notesOf(result: LoadResult): string[] {
  const { usage, seconds, plan, neverSent } = result;
  const notes: string[] = [];
  const { recordsPerSecond } = figuresOf(result);
  if (plan.rate !== null && recordsPerSecond < plan.rate * RATE_REACHED) {
    const reached = `${shortNumber(recordsPerSecond)} of ${shortNumber(plan.rate)} records/s`;
    const givenUp = `; ${counted(neverSent, "request")} were given up, and count with what they waited`;
    notes.push(`the rate was not reached: ${reached}${neverSent === 0 ? "" : givenUp}`);
  }
  const isSpinning = plan.rate !== null;
  if (!isSpinning && usage.generatorCpuSeconds / seconds > GENERATOR_BUSY) {
    notes.push("the generator saturated its core: it may be the bottleneck");
  }
  const steal = (usage.stealSeconds ?? 0) / (seconds * usage.processors);
  if (steal > STEAL_NOTABLE) {
    notes.push(`the host took ${shortNumber(steal * 100)} % of the CPU time: repeat the run`);
  }
  const foreign = foreignShare(result);
  if (foreign > FOREIGN_NOTABLE) {
    const used = `${shortNumber(foreign * 100)} % of the CPU time`;
    notes.push(`other programs used ${used}: repeat the run when they are idle`);
  }
  return notes;
}
