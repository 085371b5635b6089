import type { Listener } from "../../io/net.ts";
import { releaseVersion } from "../../io/system/version.ts";
import type { Broker } from "../../server/kafka/broker.ts";
import { serveHttp } from "../../server/net/http.ts";
import type { HttpRequest, HttpResponse } from "../../server/net/http.ts";
import { entranceOf } from "../../tools/ui/entrance.ts";
import { UiHandler } from "../../tools/ui/ui_handler.ts";
import { UI_LIMITS, processUse } from "../../tools/ui/ui_host.ts";
import { HOST, newNet } from "./test_nodes.ts";

const ALL_STOPPED: HttpResponse = {
  status: "503 Service Unavailable",
  headers: { "Content-Type": "application/json" },
  body: JSON.stringify({ error: "every broker is stopped" }),
};

/** The web UI of a test cluster. Its URL stays valid while brokers stop and start. */
export class WebUi {
  readonly url: string;
  readonly #runningBroker: () => Broker | undefined;
  readonly #token: string;
  readonly #listener: Listener;
  #attached: { readonly broker: Broker; readonly handler: UiHandler } | null = null;

  constructor(runningBroker: () => Broker | undefined, token: string) {
    this.#runningBroker = runningBroker;
    this.#token = token;
    const respond = (request: HttpRequest) => this.#handler()?.respond(request) ?? ALL_STOPPED;
    this.#listener = serveHttp(newNet(), { host: HOST, port: 0, respond, ...UI_LIMITS });
    this.url = `http://${HOST}:${this.#listener.port}/#token=${token}`;
  }

  /** Closes the connections to the current broker. The next request picks a running one. */
  detach(): void {
    this.#attached?.handler.stop();
    this.#attached = null;
  }

  stop(): void {
    this.#listener.stop();
    this.detach();
  }

  #handler(): UiHandler | null {
    const broker = this.#runningBroker();
    if (broker !== this.#attached?.broker) this.detach();
    if (broker === undefined) return null;
    const entrance = entranceOf(broker.store.config.listeners, HOST);
    const options = { broker, entrance, token: this.#token, names: [HOST], version: releaseVersion(), use: processUse };
    return (this.#attached ??= { broker, handler: new UiHandler(options) }).handler;
  }
}
