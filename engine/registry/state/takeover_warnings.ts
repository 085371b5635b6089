import type { PlanContext } from "./plan_context.ts";

const APPLIED_SETTINGS = ["compatibilityLevel", "normalize"];
const NAMED_MAX = 10;

/** Describes what another registry left in the topic and this one cannot honour. */
export async function takeoverWarnings(context: PlanContext): Promise<string[]> {
  const { state } = context;
  const { contexts, unreadableOffsets } = state.skipped;
  const settings = [...state.configs()].flatMap(([, config]) =>
    Object.keys(config).filter((name) => !APPLIED_SETTINGS.includes(name) && config[name] !== false),
  );
  const findings: [Iterable<string | number>, string][] = [
    [unreadableOffsets, "the records at these offsets are unreadable, and were skipped"],
    [contexts, "contexts are not supported, so the subjects of these are kept but not served"],
    [new Set(settings), "these config settings are kept but not applied"],
    [
      await ambiguousIds(context),
      "these ids belong to several schemas, so only clients that name a subject get theirs",
    ],
  ];
  return findings.flatMap(([found, text]) => {
    const named = [...found].slice(0, NAMED_MAX);
    return named.length === 0 ? [] : [`${text}: ${named.join(", ")}`];
  });
}

async function ambiguousIds({ paced, schemas, state }: PlanContext): Promise<Set<number>> {
  const ids = new Set<number>();
  for (const subject of [...state.subjects()]) {
    await paced(() => {
      for (const stored of state.versions(subject, true)) {
        const [first = stored] = state.withId(stored.id);
        const isSame =
          first.text === stored.text || schemas.comparableTextOf(first) === schemas.comparableTextOf(stored);
        if (!isSame) ids.add(stored.id);
      }
    });
  }
  return ids;
}
