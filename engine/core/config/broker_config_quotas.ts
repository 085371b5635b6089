import { define } from "./broker_config_definition.ts";
import { atLeast } from "./config_definition.ts";

const WINDOW = "The duration of each quota sample, in seconds.";

/** The sampling windows of quotas. The quota values are stored in the cluster metadata. */
export const QUOTA_CONFIGS = [
  define(
    "controller.quota.window.num",
    "int",
    "11",
    "The number of samples kept for quotas on topic and partition changes.",
    { check: atLeast(1) },
  ),
  define("controller.quota.window.size.seconds", "int", "1", WINDOW, { check: atLeast(1) }),
  define("quota.window.num", "int", "11", "Samples kept to measure client quotas.", { check: atLeast(1) }),
  define("quota.window.size.seconds", "int", "1", WINDOW, { check: atLeast(1) }),
] as const;
