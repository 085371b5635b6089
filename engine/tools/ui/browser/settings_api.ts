import type { Nothing } from "./list_api.ts";

/** The calls for the configs of topics, brokers and the cluster. */
export interface SettingsApi {
  settings(request: Resource): readonly Setting[];
  planSet(request: SettingChange): SettingPlan;
  /** A change whose plan has risks is made only if they are accepted. `stamp` is that of the preview. */
  set(request: SettingChange & { acceptsRisks?: boolean | null; stamp?: string | null }): Nothing;
}

export interface Resource {
  readonly kind: "topic" | "broker" | "cluster";
  /** Empty for the cluster. */
  readonly name: string;
}

export interface Setting {
  readonly name: string;
  readonly value: string | null;
  readonly source: string;
  /** Where it can be changed. "start": only in the properties that a broker starts with. */
  readonly scope: Resource["kind"] | "start";
  /** For the cluster: the brokers that have a value of their own. */
  readonly overrides: readonly { readonly node: number; readonly value: string | null }[];
  readonly isSensitive: boolean;
  readonly help: string | null;
}

export interface SettingChange extends Resource {
  readonly setting: string;
  /** Null deletes the setting. A time or a size may have a unit. */
  readonly value: string | null;
}

export interface SettingPlan {
  /** It changes with the present value and with the kinds of risks. */
  readonly stamp: string;
  readonly before: string | null;
  /** As it would be stored. */
  readonly value: string | null;
  /** The brokers whose own value keeps this change from applying to them. */
  readonly keepers: readonly number[];
  readonly risks: readonly SettingRisk[];
}

/** A limit is null if it differs between topics. What it deletes now is an upper bound, or null if unknown. */
export type SettingRisk =
  | { readonly kind: "age"; readonly ms: number | null; readonly topics: number; readonly messages: number | null }
  | {
      readonly kind: "size";
      readonly bytes: number | null;
      readonly topics: number;
      readonly excessBytes: number | null;
    }
  | { readonly kind: "compaction"; readonly topics: number; readonly messages: number | null }
  | { readonly kind: "other"; readonly text: string };
