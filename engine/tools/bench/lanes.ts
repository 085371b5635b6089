import type { Clock } from "../../io/clock.ts";
import type { EncodedBatch } from "./batch.ts";
import type { LedPlace } from "./bench_topics.ts";
import type { EndToEnd } from "./end_to_end.ts";
import { FetchLane } from "./fetch_lane.ts";
import { fetchAnswer, fetchFrame, produceAnswer, produceFrame } from "./frames.ts";
import type { Meter } from "./meter.ts";
import type { LoadPlan } from "./plan.ts";
import { ProduceLane } from "./produce_lane.ts";

/** A lane, and where its connection goes. */
export interface Routed<Lane> {
  readonly lane: Lane;
  readonly host: string;
  readonly port: number;
}

export interface LaneSettings {
  readonly plan: LoadPlan;
  readonly places: readonly LedPlace[];
  readonly batch: EncodedBatch;
  readonly meter: Meter;
  readonly clock: Clock;
  readonly mayOffer: () => boolean;
  readonly onProgress: () => void;
  readonly onEnded: (error: Error) => void;
}

/** Fetches ask for more than the rest of a batch that a consumer already has. */
const TAIL_FETCH_BYTES = 1024 * 1024;

export function produceLanes(
  settings: LaneSettings,
  version: number,
  endToEnd: EndToEnd | null,
): Routed<ProduceLane>[] {
  const { plan, places, batch } = settings;
  const frames = places.map((place) => produceFrame(place, version, plan.acks, batch.bytes.length));
  const answer = produceAnswer(places[0]!, version);
  return shares(places, plan.connections).map(({ numbers, host, port }) => ({
    host,
    port,
    lane: new ProduceLane({
      ...settings,
      places: numbers,
      frames,
      answer,
      inFlight: plan.inFlight,
      hasAnswers: plan.acks !== 0,
      endToEnd,
    }),
  }));
}

/** Consumers of what is stored, each beginning elsewhere. */
export function storedLanes(
  settings: LaneSettings,
  version: number,
  storedBatches: number,
): Routed<FetchLane>[] {
  const { plan, places, batch } = settings;
  const frames = places.map((place) => fetchFrame(place, version, batch.bytes.length));
  const answer = fetchAnswer(places[0]!, version);
  return shares(places, plan.connections).map(({ numbers, host, port }, index) => ({
    host,
    port,
    lane: new FetchLane({
      ...settings,
      places: numbers,
      frames,
      answer,
      inFlight: plan.inFlight,
      storedBatches,
      firstBatch: Math.floor((storedBatches * index) / plan.connections),
      endToEnd: null,
    }),
  }));
}

/** Consumers at the end of every partition, so many for each, with a connection each. */
export function tailLanes(settings: LaneSettings, version: number, endToEnd: EndToEnd): Routed<FetchLane>[] {
  const { plan, places, batch } = settings;
  const maxBytes = Math.max(TAIL_FETCH_BYTES, batch.bytes.length);
  const frames = places.map((place) => fetchFrame(place, version, maxBytes));
  const answer = fetchAnswer(places[0]!, version);
  return places.flatMap(({ host, port }, number) => Array.from({ length: plan.consumers }, () => ({
    host,
    port,
    lane: new FetchLane({
      ...settings,
      places: [number],
      frames,
      answer,
      inFlight: 1,
      storedBatches: null,
      firstBatch: 0,
      endToEnd,
      mayOffer: () => true,
    }),
  })));
}

/**
 * Deals places to connections: a leader's places over the connections to it, one place to several when
 * there are more connections. A leader without a connection would be left out, so each gets at least one.
 */
export function shares(
  places: readonly LedPlace[],
  connections: number,
): { numbers: number[]; host: string; port: number }[] {
  const byLeader = [...Map.groupBy(places.keys(), (number) => places[number]!.nodeId).values()];
  return byLeader.flatMap((numbers, leader) => {
    const count = Math.max(1, Math.ceil((connections - leader) / byLeader.length));
    const { host, port } = places[numbers[0]!]!;
    return Array.from({ length: count }, (_, index) => {
      const own = numbers.filter((_number, at) => at % count === index);
      return { numbers: own.length > 0 ? own : [numbers[index % numbers.length]!], host, port };
    });
  });
}
