import type { Outcome, Plan, PlanContext } from "../metadata/plans/plan.ts";
import { DONE } from "../metadata/plans/plan.ts";
import type { ProducerIdBlock } from "../metadata/plans/plan_producer_ids.ts";
import { planProducerIds } from "../metadata/plans/plan_producer_ids.ts";
import { ErrorCode } from "../../core/model/error_code.ts";
import { KafkaError } from "../../core/model/errors.ts";
import { CHANGE } from "./store_metadata.ts";
import type { StoreMetadata } from "./store_metadata.ts";

const NO_BLOCK: ProducerIdBlock = { first: 0, end: 0 };

interface ReservedBlock extends Outcome {
  readonly block: ProducerIdBlock;
}

/** Hands out producer ids, each once in the life of the cluster. Owner: one Store. */
export class ProducerIds {
  readonly #nextBlock: () => Promise<ProducerIdBlock>;
  #left: ProducerIdBlock = NO_BLOCK;
  #reserving: Promise<void> | null = null;

  /** `nextBlock` gives ids that nobody else has. */
  constructor(nextBlock: () => Promise<ProducerIdBlock>) {
    this.#nextBlock = nextBlock;
  }

  /** Rejects with a KafkaError when no further block can be recorded. */
  async next(): Promise<number> {
    while (this.#left.first === this.#left.end) {
      this.#reserving ??= this.#reserve().finally(() => {
        this.#reserving = null;
      });
      await this.#reserving;
    }
    const { first, end } = this.#left;
    this.#left = { first: first + 1, end };
    return first;
  }

  async #reserve(): Promise<void> {
    this.#left = await this.#nextBlock();
  }
}

/** A block whose record this node plans. Throws KafkaError when it cannot be written. */
export async function plannedBlock(metadata: StoreMetadata, nodeId: number, floor: number): Promise<ProducerIdBlock> {
  const plan = ({ image }: PlanContext): Plan<ReservedBlock> => {
    const { epoch } = image.brokers.get(nodeId)!;
    const { block, records } = planProducerIds(image, { id: nodeId, epoch }, floor);
    return { records, results: [{ ...DONE, block }] };
  };
  const [reserved] = await metadata.change(plan, CHANGE);
  const { block, errorCode, errorMessage } = reserved!;
  if (errorCode !== ErrorCode.NONE) throw new KafkaError(errorCode, errorMessage ?? "no producer ids");
  return block;
}
