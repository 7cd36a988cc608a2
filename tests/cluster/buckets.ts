/**
 * The bucket of a test's clusters: on a server with the API of S3, or in a simulation.
 *
 * @module
 */

import { SystemClock } from "../../io/clock.ts";
import { systemDisk } from "../../io/disk.ts";
import { systemRandom } from "../../io/random.ts";
import { type ColdStore, openColdStore } from "../../storage/cold/mod.ts";
import { hasRealS3, realS3, type S3Server, startS3 } from "../cold/s3_servers.ts";
import { simulated } from "./simulation.ts";

/** A bucket that begins empty. */
export interface Bucket extends S3Server, AsyncDisposable {
  /** Opens it without a node. */
  use<T>(work: (store: ColdStore) => Promise<T>): Promise<T>;
}

/** Creates a bucket. Outside a simulation, it is on the server from the environment if there is one. */
export async function startBucket(name = "objects"): Promise<Bucket> {
  const simulation = simulated();
  if (simulation !== undefined) {
    const stop = () => Promise.resolve(void (simulation.bucket(name).faults.isDown = true));
    return {
      ...{ endpoint: "http://s3.test", bucket: name, accessKeyId: "a", secretAccessKey: "b" },
      use: (work) => work(simulation.bucket(name).open(0, simulation.clock)),
      stop,
      [Symbol.asyncDispose]: stop,
    };
  }
  const s3 = await (hasRealS3() ? realS3() : startS3(name));
  return { ...s3, use: (work) => withStore(s3, work), [Symbol.asyncDispose]: s3.stop };
}

async function withStore<T>(s3: S3Server, work: (store: ColdStore) => Promise<T>): Promise<T> {
  const clock = new SystemClock();
  const { bucket, endpoint, accessKeyId, secretAccessKey } = s3;
  const store = await openColdStore(
    { kind: "s3", bucket, endpoint, accessKeyId, secretAccessKey },
    { clock, disk: systemDisk, random: systemRandom },
  );
  try {
    return await work(store);
  } finally {
    store.close();
    clock.close();
  }
}
