import type { Buckets } from "../../node/streams/buckets.ts";
import type { Listings } from "../../node/streams/listing.ts";
import type { StreamSnapshots } from "../../node/streams/stream_snapshots.ts";
import type { AuditLog } from "../audit_log.ts";
import type { SharedContext } from "../context.ts";
import type { FoldsContext } from "../folds/context.ts";
import type { LiveContext } from "../live/context.ts";
import type { Erasures } from "../metrics/erasure.ts";

/** The context for reads, including live reads and compacted streams, which need a fold. */
export interface ReadContext extends LiveContext, FoldsContext {}

/** What the routes of StreamSnapshots use. */
export interface SnapshotsContext extends SharedContext {
  readonly snapshots: StreamSnapshots;
}

/** What the routes of buckets and their lists use. */
export interface BucketsContext extends SharedContext {
  readonly buckets: Buckets;
  readonly listings: Listings;
  readonly erasures: Erasures;
  /** The audit log, for operators' changes that arrive at the client address. */
  readonly audit?: Pick<AuditLog, "add"> | undefined;
}

/** What all routes of this folder use together. */
export interface StreamsContext extends ReadContext, SnapshotsContext, BucketsContext {}
