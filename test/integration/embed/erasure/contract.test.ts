import { connect, openDatabase } from "../../../../engine/embed/index.ts";
import { describeErasure } from "../../../support/connection/erasure_contract.ts";
import { newDirectory, nodesIn, ownedDirectory } from "../../../support/connection/places.ts";
import type { Place } from "../../../support/connection/places.ts";

const opened = <Where extends Place>(place: Where, open: typeof connect = connect) => ({
  dir: place.target,
  ...place,
  open: () => open(place.target),
});

describeErasure("an open database", async () => opened(newDirectory(), (dir) => openDatabase(dir)));
describeErasure("a directory that another process owns", async () => opened(await ownedDirectory()));
describeErasure("three nodes", async () => opened(await nodesIn(3)));
