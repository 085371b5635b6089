import { define } from "./broker_config_definition.ts";
import { atLeast } from "./config_definition.ts";

const WINDOW = "The length of one such sample, in seconds.";

/** The sampling windows of quotas. The quota values are stored in the cluster metadata. */
export const QUOTA_CONFIGS = [
  define("controller.quota.window.num", "int", "11", "Samples kept to measure changes of topics and partitions.", { check: atLeast(1) }),
  define("controller.quota.window.size.seconds", "int", "1", WINDOW, { check: atLeast(1) }),
  define("quota.window.num", "int", "11", "Samples kept to measure client quotas.", { check: atLeast(1) }),
  define("quota.window.size.seconds", "int", "1", WINDOW, { check: atLeast(1) }),
] as const;
