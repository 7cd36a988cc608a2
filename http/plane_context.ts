import type { Tracer } from "../io/mod.ts";
import type { TokenDays } from "./auth/mod.ts";
import type { CopiesContext } from "./copies/mod.ts";
import type { Traffic } from "./exchange.ts";
import type { FoldsContext } from "./folds/context.ts";
import type { MultiplexContext } from "./live/multiplex/context.ts";
import type { MetricsContext } from "./metrics/context.ts";
import type { Samples } from "./metrics/history.ts";
import type { ProxyContext } from "./proxy/context.ts";
import type { SignalsContext } from "./signals/context.ts";
import type { StreamsContext } from "./streams/context.ts";
import type { SubscriptionsContext } from "./subscriptions/context.ts";
import type { YjsContext } from "./yjs/context.ts";

/**
 * Everything that the handlers of a shard use. `ClientPlane` creates it once, and each handler gets
 * this same object under the narrower type of its feature. `routes.ts` doesn't compile if a row asks
 * for more than there is here.
 */
export interface HttpContext
  extends
    StreamsContext,
    MultiplexContext,
    FoldsContext,
    CopiesContext,
    SignalsContext,
    YjsContext,
    SubscriptionsContext,
    ProxyContext,
    MetricsContext {
  /** Undefined if tracing is off. */
  readonly tracer?: Tracer | undefined;
  /** Counts responses for the metrics. */
  readonly traffic: Traffic;
  /** For the admin API: samples of the whole node. Undefined on all shards but the first. */
  readonly samples: Samples | undefined;
  /** For the admin API: days on which tokens were used. Undefined on all shards but the first. */
  readonly tokenDays: TokenDays | undefined;
}
