/** The broker configs of a machine that runs several brokers. */
import { define } from "./broker_config_definition.ts";
import { atLeast, between } from "./config_definition.ts";
import type { ConfigValue } from "./config_definition.ts";

export const BROKERS_MAX = 64;
const NAME_LENGTH_MAX = 255;

/** A machine's brokers are numbered from here. The first has the ports, directories and roles of the properties. */
export const FIRST_SLOT = 1;

/** With many small batches, a broker's loop is full at about three busy cores. */
const CPUS_PER_BROKER = 4;

const MIB = 1024 * 1024;
/** A broker's process takes this much before any load, and with TLS the second amount. */
export const PROCESS_BYTES_MIN = 100 * MIB;
const PROCESS_BYTES_MAX = 256 * MIB;
const AUTO_BUDGET_BYTES_MIN = 128 * MIB;

/** What `auto` stands for on a machine without data. `budgetBytes` is memory.budget.bytes. */
export function autoBrokerCount(processors: number, memoryBytes: number, budgetBytes = -1): number {
  // The runtime frees memory late, so a budget counts twice.
  const brokerBytes = PROCESS_BYTES_MAX + 2 * Math.max(budgetBytes, AUTO_BUDGET_BYTES_MIN);
  return Math.max(1, Math.floor(Math.min(BROKERS_MAX, processors / CPUS_PER_BROKER, memoryBytes / brokerBytes)));
}

export function checkBrokerCount(value: ConfigValue): string | null {
  const isCount = /^[1-9]\d*$/.test(String(value)) && Number(value) <= BROKERS_MAX;
  return isCount || value === "auto" ? null : `Value must be auto, or a number from 1 to ${BROKERS_MAX}`;
}

export const MACHINE_CONFIGS = [
  define(
    "machine.brokers",
    "string",
    "1",
    "Millrace only: how many brokers `millrace serve` runs here; auto is one for every four CPUs and 512 MiB.",
    { check: checkBrokerCount },
  ),
  define(
    "machine.first.node.id",
    "int",
    "-1",
    "Set by `millrace serve --brokers` for a further broker: the node whose dynamic configs it inherits.",
    { check: atLeast(-1), internal: true },
  ),
  define(
    "machine.name",
    "string",
    null,
    "Millrace only: brokers with the same name fail together. By default those that advertise the same host do.",
    { check: (value) => (String(value).length > NAME_LENGTH_MAX ? `At most ${NAME_LENGTH_MAX} characters` : null) },
  ),
  define(
    "machine.port.step",
    "int",
    "100",
    "Millrace only: what each further broker of a machine adds to the ports of the one before it.",
    { check: atLeast(1) },
  ),
  define(
    "machine.slot",
    "int",
    "0",
    "Set by `millrace serve --brokers` to this broker's number on its machine, from 1.",
    { check: between(0, BROKERS_MAX), internal: true },
  ),
] as const;
