/** Machines that `serve --brokers` can run on, each with ports for three brokers. */
import { freePorts } from "../programs/process.ts";
import { machines } from "./machines.ts";
import type { Machine } from "./machines.ts";

/** The port after the first broker's is its controller's. */
const PORT_STEP = 2;

export function roomyMachines(): (dir?: string) => Machine {
  const machine = machines();
  return (dir) => {
    const made = machine(dir);
    freePorts(2 * PORT_STEP);
    return made;
  };
}

export function brokerFlags(count: number): string[] {
  return ["--brokers", String(count), "--set", `machine.port.step=${PORT_STEP}`];
}
