/**
 * Creates streams and fills them, many at a time.
 *
 * @module
 */

import { ResponseReader } from "./http_response.ts";
import { close, connect, Poller, receive, sendText } from "./libc.ts";

const CONNECTIONS = 32;
const PIPELINED = 8;

/** One connection and its outstanding requests. */
interface Pipeline {
  reader: ResponseReader;
  inFlight: number;
}

/**
 * Sends `count` requests and waits for all responses. The server can handle them in any order, so
 * they must not depend on each other.
 *
 * @param requestOf returns the request with this index, counting from 0
 * @throws {Error} when an answer is not 2xx
 */
export function sendAll(port: number, count: number, requestOf: (n: number) => string): void {
  const poller = new Poller();
  const buffer = new Uint8Array(1 << 16);
  const pipelines = new Map<number, Pipeline>();
  let next = 0;
  let done = 0;

  const refill = (fd: number, pipeline: Pipeline) => {
    let text = "";
    while (pipeline.inFlight < PIPELINED && next < count) {
      text += requestOf(next++);
      pipeline.inFlight++;
    }
    if (text !== "") sendText(fd, text);
  };

  for (let i = 0; i < Math.min(CONNECTIONS, count); i++) {
    const fd = connect(port);
    const pipeline: Pipeline = {
      inFlight: 0,
      reader: new ResponseReader({
        onHead(status, head) {
          if (status >= 300) throw new Error(`the server answered ${head.slice(0, 200)}`);
        },
        onBody() {},
        onEnd() {
          pipeline.inFlight--;
          done++;
        },
      }),
    };
    pipelines.set(fd, pipeline);
    poller.add(fd);
    refill(fd, pipeline);
  }
  while (done < count) {
    const ready = poller.wait(10_000);
    if (ready === 0) throw new Error(`no answer for 10 s, ${done} of ${count} done`);
    for (let i = 0; i < ready; i++) {
      const fd = poller.ready(i);
      const pipeline = pipelines.get(fd);
      const length = receive(fd, buffer);
      if (length === 0) throw new Error("the server closed a connection");
      if (length < 0 || pipeline === undefined) continue;
      pipeline.reader.feed(buffer, length);
      refill(fd, pipeline);
    }
  }
  for (const fd of pipelines.keys()) close(fd);
  poller.close();
}
