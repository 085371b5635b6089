// Imports the files of browser/ as text, so that every bundle includes them. This file is JavaScript because
// TypeScript treats an imported .ts file as a module regardless of import attributes.
import charts from "./browser/charts.ts" with { type: "text" };
import cluster from "./browser/cluster.ts" with { type: "text" };
import dialogs from "./browser/dialogs.ts" with { type: "text" };
import dom from "./browser/dom.ts" with { type: "text" };
import format from "./browser/format.ts" with { type: "text" };
import group from "./browser/group.ts" with { type: "text" };
import groups from "./browser/groups.ts" with { type: "text" };
import headers_text from "./browser/headers_text.ts" with { type: "text" };
import login from "./browser/login.ts" with { type: "text" };
import main from "./browser/main.ts" with { type: "text" };
import message from "./browser/message.ts" with { type: "text" };
import messages from "./browser/messages.ts" with { type: "text" };
import overview from "./browser/overview.ts" with { type: "text" };
import parts from "./browser/parts.ts" with { type: "text" };
import place from "./browser/place.ts" with { type: "text" };
import produce from "./browser/produce.ts" with { type: "text" };
import reset from "./browser/reset.ts" with { type: "text" };
import server from "./browser/server.ts" with { type: "text" };
import settings from "./browser/settings.ts" with { type: "text" };
import topic from "./browser/topic.ts" with { type: "text" };
import topics from "./browser/topics.ts" with { type: "text" };
import icon from "./browser/icon.svg" with { type: "text" };
import index from "./browser/index.html" with { type: "text" };
import style from "./browser/page.css" with { type: "text" };

export const SCRIPTS = {
  charts,
  cluster,
  dialogs,
  dom,
  format,
  group,
  groups,
  headers_text,
  login,
  main,
  message,
  messages,
  overview,
  parts,
  place,
  produce,
  reset,
  server,
  settings,
  topic,
  topics,
};

export const FILES = new Map([
  ["/", { type: "text/html", text: index }],
  ["/page.css", { type: "text/css", text: style }],
  ["/icon.svg", { type: "image/svg+xml", text: icon }],
]);
