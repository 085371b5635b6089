/** The elections that the controller starts by itself. */
import type { LogReport } from "../../core/model/log_report.ts";
import { EMPTY_STEP, stepOf } from "../metadata/plans/plan.ts";
import type { Steps } from "../metadata/plans/plan.ts";
import type { ClusterView } from "./cluster_view.ts";
import { NO_LEADER } from "./election.ts";
import type { ReplicaHealth } from "./hand_over.ts";
import { changeOf, changes } from "./partition_search.ts";
import type { Visit } from "./partition_search.ts";

/** Returns leadership to preferred replicas that are healthy. */
export function planPreferredLeaders(view: ClusterView, { impaired, isSick }: ReplicaHealth): Steps {
  const { leaderless, unpreferred } = view.image.tally;
  if (unpreferred === leaderless) return [];
  const isElsewhere: Visit<boolean> = ({ leader, replicas }, topic, index) =>
    leader !== NO_LEADER &&
    leader !== replicas[0] &&
    !isSick(replicas[0]!) &&
    impaired.find(replicas[0]!, topic.id, index) === undefined;
  return changes(view, isElsewhere, () => ({}), "preferred");
}

/** Elects leaders for leaderless partitions. Topics that allow it may get an unclean one. */
export function planMissingLeaders(view: ClusterView): Steps {
  if (view.image.tally.leaderless === 0) return [];
  return changes(
    view,
    ({ leader }) => leader === NO_LEADER,
    () => ({}),
  );
}

/** Repeats the elections that a broker's log reports may have decided. */
export function* planReportedLeaders(view: ClusterView, reports: Iterable<LogReport>): Steps {
  const seen = new Set<object>();
  for (const { partitionIndex, topicId } of reports) {
    const topic = view.image.topicById(topicId);
    const partition = topic?.partitions[partitionIndex];
    if (partition?.leader !== NO_LEADER || seen.has(partition)) continue;
    seen.add(partition);
    const record = changeOf(view, topic!, partitionIndex, {}, "online");
    yield record === null ? EMPTY_STEP : stepOf(record);
  }
}
