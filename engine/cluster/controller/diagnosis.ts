import { Symptom } from "../../core/model/sickness.ts";
import type { SickBroker } from "../../core/model/sickness.ts";

/** What one broker reports about another, or about itself. */
export interface Accusation extends SickBroker {
  readonly accuserId: number;
}

export interface Finding extends SickBroker {
  /** Several peers get no response from it, and none reports that it is merely slow. */
  readonly isUnreachable: boolean;
}

/** One broker that cannot reach another may itself be at fault. */
const SILENCE_WITNESSES_MIN = 2;

/**
 * Finds the few brokers whose sickness explains the accusations, the best explanation first.
 *
 * A sick broker also accuses healthy ones, and after a network partition between two brokers each accuses the other. So
 * a finding explains the accusations in both directions, and a broker that is already `known` to be sick wins a tie.
 */
export function diagnose(accusations: readonly Accusation[], known: ReadonlySet<number>): Finding[] {
  const findings: Finding[] = [];
  for (let open = accusations; ;) {
    const ids = new Set(open.flatMap(({ accuserId, brokerId }) => [brokerId, accuserId]));
    const weighed = Array.from(ids, (id) => ({ id, weight: weightOf(id, open, known.has(id)) }));
    const [best] = weighed.toSorted((one, other) => other.weight - one.weight || one.id - other.id);
    if (best === undefined || best.weight === 0) return findings;
    const against = open.filter(({ brokerId }) => brokerId === best.id);
    const symptom = Math.max(Symptom.DELAYS_ACKS, ...against.map((each) => each.symptom));
    const isSilentToAll = against.every((each) => each.symptom === Symptom.SILENT || each.accuserId === best.id);
    findings.push({ brokerId: best.id, symptom, isUnreachable: isSilentToAll && hasSilenceWitnesses(against) });
    open = open.filter(({ accuserId, brokerId }) => brokerId !== best.id && accuserId !== best.id);
  }
}

function weightOf(id: number, accusations: readonly Accusation[], isKnown: boolean): number {
  const against = accusations.filter(({ brokerId }) => brokerId === id);
  const accusers = against.map(({ accuserId }) => accuserId);
  if (!isKnown) {
    return hasSilenceWitnesses(against) || against.some(({ symptom }) => symptom !== Symptom.SILENT)
      ? accusers.length
      : 0;
  }
  const accused = accusations.filter(({ accuserId }) => accuserId === id).map(({ brokerId }) => brokerId);
  return new Set([...accusers, ...accused]).size + 0.5;
}

function hasSilenceWitnesses(against: readonly Accusation[]): boolean {
  return against.filter(({ symptom }) => symptom === Symptom.SILENT).length >= SILENCE_WITNESSES_MIN;
}
