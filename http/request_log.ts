import type { Clock } from "../io/mod.ts";
import type { LogFields } from "../node/log.ts";
import { Exchange, type ExchangeServices } from "./exchange.ts";
import { namesIn, type NamingBody, withoutSecrets } from "./logged_names.ts";
import type { Reply } from "./reply.ts";
import { type HttpRequest, pathOf } from "./request.ts";
import type { Arrival } from "./transport/stalled_clients.ts";
import { whoOf } from "./who.ts";

/** Logs a request after its response. */
export type LogRequest = (fields: LogFields) => void;

/** What logging needs. */
export interface RequestLog {
  readonly clock: Clock;
  readonly write: LogRequest;
}

/**
 * Logs the request when the whole response was sent. Of queries, headers and bodies, it only logs
 * the names of streams, because the rest can contain private data.
 */
export class LoggedExchange extends Exchange {
  readonly #log: RequestLog;
  readonly #where: LogFields;
  #names: LogFields;

  constructor(
    services: ExchangeServices,
    request: HttpRequest,
    method: string,
    resolve: (reply: Reply) => void,
    log: RequestLog,
    arrival: Arrival | undefined,
  ) {
    super(services, request, method, resolve, arrival);
    this.#log = log;
    this.#where = this.addressFields;
    this.#names = namesIn(request, pathOf(request.url));
  }

  override noteBody(body: NamingBody): void {
    this.#names = namesIn(this.request, pathOf(this.request.url), body);
  }

  override reply(reply: Reply): void {
    const { status, body } = reply;
    if (!(body instanceof ReadableStream)) {
      const length = typeof body === "string" ? body.length : body?.length ?? 0;
      super.reply(reply);
      return this.#writeLog(status, this.method === "HEAD" ? 0 : length);
    }
    let length = 0;
    const counted = this.countedBody(
      body,
      (n) => length += n,
      () => this.#writeLog(status, length),
    );
    super.reply({ ...reply, body: counted });
  }

  #writeLog(status: number, bytesOut: number): void {
    const { clock, write } = this.#log;
    const { url, headers } = this.request;
    const bytesIn = Number(headers.get("content-length") ?? NaN);
    write({
      method: this.method,
      path: withoutSecrets(pathOf(url)),
      status,
      ms: Math.round((clock.monotonicMs() - this.startMs) * 1000) / 1000,
      ...(Number.isNaN(bytesIn) ? {} : { bytes_in: bytesIn }),
      bytes_out: bytesOut,
      ...whoOf(this.credentials),
      ...this.#where,
      ...this.#names,
    });
  }
}
