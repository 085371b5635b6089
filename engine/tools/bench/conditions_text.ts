import type { MachineConditions } from "./machine_conditions.ts";
import { bytesText, shortNumber } from "../shell/units.ts";

/** Formats the known machine conditions as one line. */
export function conditionsText(conditions: MachineConditions): string {
  const { processorModel, processorLimit, isVirtual, congestionControl, load } = conditions;
  const { pageCacheBytes, memoryFreeBytes } = conditions;
  return [
    processorModel,
    processorLimit === null ? null : `at most ${shortNumber(processorLimit)} of its processors`,
    isVirtual === true ? "a virtual machine" : null,
    congestionControl === null ? null : `TCP congestion control ${congestionControl}`,
    pageCacheBytes === null ? null : `page cache ${bytesText(pageCacheBytes)}`,
    memoryFreeBytes === null ? null : `unused memory ${bytesText(memoryFreeBytes)}`,
    load === null ? null : `load ${shortNumber(load)} before`,
  ]
    .filter((part) => part !== null)
    .join(", ");
}

/** Returns caveats that affect whether the results apply to other machines. */
export function conditionNotes({ congestionControl }: MachineConditions): string[] {
  if (congestionControl?.startsWith("bbr") !== true) return [];
  return [
    `TCP's congestion control here is ${congestionControl}, whose timers cost much between processes of ` +
      "one machine. Millrace switches it off there; a broker that cannot does better where the system has " +
      "another",
  ];
}
