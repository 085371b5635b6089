import { ErrorCode } from "../../../core/model/error_code.ts";
import { stateBytes } from "../../../io/memory_budget.ts";
import { stateLimits, stateRefusal } from "../../../io/state_memory.ts";
import type { ConfigResourceImage } from "../image.ts";
import { configKey } from "../image.ts";
import { preservedChange } from "../preserved.ts";
import type { RecordOf } from "../records.ts";
import { configBytes, preservedBytes } from "../setting_bytes.ts";
import { refused } from "./plan.ts";
import type { Outcome, PlanContext } from "./plan.ts";

export type SettingRecord = RecordOf<"accessControlEntry" | "clientQuota" | "delegationToken" | "userScramCredential">;

/**
 * SettingsBudget: what one request may still add to the kind "settings" of StateMemory. Only additions are refused.
 *
 * Errors: each method returns null, or POLICY_VIOLATION and leaves the budget as it is.
 */
export class SettingsBudget {
  readonly #context: PlanContext;
  #addedBytes = 0;

  constructor(context: PlanContext) {
    this.#context = context;
  }

  addRecords(records: readonly SettingRecord[]): Outcome | null {
    const { preserved } = this.#context.image.parts;
    const added = records.map(preservedChange).filter(({ key }) => !preserved.has(key));
    return this.#add(added.reduce((sum, { frame }) => sum + preservedBytes(frame), 0));
  }

  setConfigs(resource: ConfigResourceImage): Outcome | null {
    const isNew = !this.#context.image.parts.configs.has(configKey(resource.type, resource.name));
    return this.#add(isNew ? configBytes(resource) : 0);
  }

  #add(bytes: number): Outcome | null {
    if (bytes === 0) return null;
    const { config, image } = this.#context;
    const limits = stateLimits(() => stateBytes(config));
    const reason = stateRefusal(limits, "settings", image.parts.settingBytes + this.#addedBytes + bytes, "growth");
    if (reason !== null) return refused(ErrorCode.POLICY_VIOLATION, reason);
    this.#addedBytes += bytes;
    return null;
  }
}
