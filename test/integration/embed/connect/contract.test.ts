import { describeConnection } from "../../../support/connection/contract.ts";
import { newDirectory, nodes, ownedDirectory } from "../../../support/connection/places.ts";

describeConnection("a directory", newDirectory);
describeConnection("a directory that another process owns", ownedDirectory);
describeConnection("one node", () => nodes(1));
describeConnection("three nodes", () => nodes(3));
