// Imports the files of browser/ as text, so that every bundle includes them. This file is JavaScript because
// TypeScript treats an imported .ts file as a module regardless of import attributes.
import acls from "./browser/acls.ts" with { type: "text" };
import bytes from "./browser/bytes.ts" with { type: "text" };
import charts from "./browser/charts.ts" with { type: "text" };
import cluster from "./browser/cluster.ts" with { type: "text" };
import columns from "./browser/columns.ts" with { type: "text" };
import dialogs from "./browser/dialogs.ts" with { type: "text" };
import dom from "./browser/dom.ts" with { type: "text" };
import exporting from "./browser/export.ts" with { type: "text" };
import form_values from "./browser/form_values.ts" with { type: "text" };
import format from "./browser/format.ts" with { type: "text" };
import group from "./browser/group.ts" with { type: "text" };
import groups from "./browser/groups.ts" with { type: "text" };
import headers_text from "./browser/headers_text.ts" with { type: "text" };
import json_view from "./browser/json_view.ts" with { type: "text" };
import key_text from "./browser/key_text.ts" with { type: "text" };
import layer from "./browser/layer.ts" with { type: "text" };
import line_diff from "./browser/line_diff.ts" with { type: "text" };
import login from "./browser/login.ts" with { type: "text" };
import main from "./browser/main.ts" with { type: "text" };
import message from "./browser/message.ts" with { type: "text" };
import message_table from "./browser/message_table.ts" with { type: "text" };
import messages from "./browser/messages.ts" with { type: "text" };
import overview from "./browser/overview.ts" with { type: "text" };
import part_input from "./browser/part_input.ts" with { type: "text" };
import parts from "./browser/parts.ts" with { type: "text" };
import place from "./browser/place.ts" with { type: "text" };
import produce from "./browser/produce.ts" with { type: "text" };
import produce_target from "./browser/produce_target.ts" with { type: "text" };
import purge from "./browser/purge.ts" with { type: "text" };
import queue from "./browser/queue.ts" with { type: "text" };
import queues from "./browser/queues.ts" with { type: "text" };
import reset from "./browser/reset.ts" with { type: "text" };
import search_form from "./browser/search_form.ts" with { type: "text" };
import search_notes from "./browser/search_notes.ts" with { type: "text" };
import server from "./browser/server.ts" with { type: "text" };
import setting_dialog from "./browser/setting_dialog.ts" with { type: "text" };
import settings from "./browser/settings.ts" with { type: "text" };
import subjects from "./browser/subjects.ts" with { type: "text" };
import topic from "./browser/topic.ts" with { type: "text" };
import topics from "./browser/topics.ts" with { type: "text" };
import walks from "./browser/walks.ts" with { type: "text" };
import icon from "./browser/icon.svg" with { type: "text" };
import index from "./browser/index.html" with { type: "text" };
import style from "./browser/page.css" with { type: "text" };

export const SCRIPTS = {
  acls,
  bytes,
  charts,
  cluster,
  columns,
  dialogs,
  dom,
  export: exporting,
  form_values,
  format,
  group,
  groups,
  headers_text,
  json_view,
  key_text,
  layer,
  line_diff,
  login,
  main,
  message,
  message_table,
  messages,
  overview,
  part_input,
  parts,
  place,
  produce,
  produce_target,
  purge,
  queue,
  queues,
  reset,
  search_form,
  search_notes,
  server,
  setting_dialog,
  settings,
  subjects,
  topic,
  topics,
  walks,
};

export const FILES = new Map([
  ["/", { type: "text/html", text: index }],
  ["/page.css", { type: "text/css", text: style }],
  ["/icon.svg", { type: "image/svg+xml", text: icon }],
]);
