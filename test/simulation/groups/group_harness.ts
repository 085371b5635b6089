/** Drives the simulation's group and its invariants step by step, on a cluster without faults. */
import { TOPIC } from "../actors/actors.ts";
import { Caller } from "../actors/caller.ts";
import { ClusterHarness } from "../cluster_harness.ts";
import { History } from "../history.ts";
import { GROUP_PROPERTIES } from "./member.ts";
import type { Assignment } from "./member.ts";
import type { Task } from "./processors.ts";
import { ScenarioGroup } from "./scenario_group.ts";
import type { GroupProtocol } from "./scenario_group.ts";
import { OUTPUT_TOPIC, TransformOutput } from "./transform_output.ts";

const PARTITIONS = [0, 1, 2];
const PROPERTIES = {
  ...GROUP_PROPERTIES,
  "offsets.topic.num.partitions": "1",
  "transaction.state.log.num.partitions": "1",
};

export class GroupHarness extends ClusterHarness {
  readonly group: ScenarioGroup;
  readonly #output = new TransformOutput();

  constructor(protocol: GroupProtocol, commits: "plain" | "transactional") {
    super(1, 3, PROPERTIES);
    this.createTopic(
      TOPIC,
      PARTITIONS.map(() => [1, 2, 3]),
    );
    this.createTopic(OUTPUT_TOPIC, [[1, 2, 3]]);
    for (const partition of PARTITIONS) this.produce(TOPIC, "input", partition);
    this.group = new ScenarioGroup({
      protocol,
      partitions: PARTITIONS,
      history: new History(),
      bumpsEpochs: true,
      isOver: () => true,
      output: commits === "plain" ? null : this.#output,
      caller: (name) =>
        new Caller(
          this.world,
          name,
          this.cluster.nodes.map((node) => node.name),
        ),
    });
  }

  /** Polls with this member alone until it owns a partition. */
  async join(member: number): Promise<Assignment> {
    const instance = this.group.instances[member]!;
    for (;;) {
      const assignment = await this.group.poll(instance);
      if (assignment !== null && assignment.partitions.length > 0) return assignment;
      await instance.coordinator.caller.pause();
    }
  }

  /** Keeps the member's session alive. Never resolves. */
  async keepPolling(member: number): Promise<void> {
    for (;;) {
      await this.join(member);
      await this.group.instances[member]!.coordinator.caller.pause();
    }
  }

  process(member: number, task: Task): Promise<void> {
    return this.group.instances[member]!.processor.process(task);
  }

  /** Returns the group's offsets. */
  checkOutput(): number[] {
    const offsets = this.world.wait(this.group.offsets());
    this.until(() => {
      const partition = this.node(this.partition(OUTPUT_TOPIC).leader).store!.partitions.find(OUTPUT_TOPIC, 0)!;
      return partition.lastStableOffset === partition.log.logEndOffset;
    });
    this.#output.check(this.cluster, offsets);
    return offsets;
  }
}
