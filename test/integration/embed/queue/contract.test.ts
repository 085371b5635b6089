import { connect, openDatabase } from "../../../../engine/embed/index.ts";
import { newDirectory, nodes, ownedDirectory } from "../../../support/connection/places.ts";
import type { Place } from "../../../support/connection/places.ts";
import { describeQueue } from "../../../support/connection/queue_contract.ts";

const opened = (place: Place, open: typeof connect = connect) => ({ ...place, open: () => open(place.target) });

describeQueue("an open database", () => opened(newDirectory(), (dir) => openDatabase(dir)));
describeQueue("a directory that another process owns", async () => opened(await ownedDirectory()));
describeQueue("three nodes", async () => opened(await nodes(3)));
