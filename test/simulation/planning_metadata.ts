import type { MetadataImage } from "../../engine/cluster/metadata/image.ts";
import type { ImageDelta } from "../../engine/cluster/metadata/image_delta.ts";
import type { Outcome } from "../../engine/cluster/metadata/plan.ts";
import { FollowedMetadata } from "../../engine/cluster/store/followed_metadata.ts";
import type { Planner, Validation } from "../../engine/cluster/store/store_metadata.ts";

/** `offset`: of the change's last record; -1 when it has none. */
export type SendPlan = <Result extends Outcome>(plan: Planner<Result>) => Promise<{ results: readonly Result[]; offset: number }>;

/** The metadata of a broker beside the stand-in controller, which has no listener and takes plans instead of requests. */
export class PlanningMetadata extends FollowedMetadata {
  readonly #send: SendPlan;
  #waiting: { offset: number; resolve: () => void }[] = [];

  constructor(image: MetadataImage, send: SendPlan) {
    super(image);
    this.#send = send;
  }

  override take(image: MetadataImage, delta: ImageDelta): void {
    super.take(image, delta);
    const arrived = this.#waiting.filter(({ offset }) => offset <= image.position.offset);
    this.#waiting = this.#waiting.filter((each) => !arrived.includes(each));
    for (const { resolve } of arrived) resolve();
  }

  override async change<Result extends Outcome>(plan: Planner<Result>, how: Validation): Promise<readonly Result[]> {
    const { offset, results } = await this.#send(how.validateOnly ? (context) => ({ ...plan(context), records: [] }) : plan);
    if (offset > this.image.position.offset) await new Promise<void>((resolve) => this.#waiting.push({ offset, resolve }));
    return results;
  }
}
