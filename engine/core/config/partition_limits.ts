/** The broker configs that bound the size of a cluster. KIP-578 proposed their names. */
import { define } from "./broker_config_definition.ts";
import { atLeast } from "./config_definition.ts";

const UNLESS_SET = "Unless it is set, a small state.memory.bytes lowers it.";
const REPLICAS_TEXT = `Millrace only: the most partition replicas on one broker. ${UNLESS_SET}`;
const PARTITIONS_TEXT = `Millrace only: the most partitions in the cluster. ${UNLESS_SET}`;

export const PARTITION_LIMIT_CONFIGS = [
  define("max.broker.partitions", "int", "250000", REPLICAS_TEXT, { check: atLeast(1), update: "cluster-wide" }),
  define("max.partitions", "int", "2000000", PARTITIONS_TEXT, { check: atLeast(1), update: "cluster-wide" }),
] as const;
