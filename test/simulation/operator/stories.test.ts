/** `bun test/simulation/operator/run.ts FIRST COUNT` runs more seeds. */
import { expect, test } from "bun:test";
import { OperatorStory } from "./operator_story.ts";
import { sampled } from "../../support/runner/form.ts";

test.each([...sampled(Array.from({ length: 45 }, (_, at) => at + 1)), 530, 589, 650, 773])(
  "seed %i: each node serves the one history or refuses",
  (seed) => {
    const story = new OperatorStory(seed);
    story.run();
    expect(story.site.acknowledged.length).toBeGreaterThan(3);
  },
);
