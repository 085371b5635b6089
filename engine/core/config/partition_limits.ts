/** The broker configs that bound the size of a cluster. KIP-578 proposed their names. */
import { define } from "./broker_config_definition.ts";
import { atLeast } from "./config_definition.ts";

export const PARTITION_LIMIT_CONFIGS = [
  define("max.broker.partitions", "int", "250000", "Millrace only: the most partition replicas on one broker.", {
    check: atLeast(1),
    update: "cluster-wide",
  }),
  define("max.partitions", "int", "2000000", "Millrace only: the most partitions in the cluster.", {
    check: atLeast(1),
    update: "cluster-wide",
  }),
] as const;
