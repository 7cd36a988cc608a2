/**
 * What the routes for copies share. Only `ursulactl` uses them, so their schemas omit the nested
 * objects of `protocol/copy_state.ts`.
 *
 * @module
 */

import { type Schema, text } from "../../protocol/schema.ts";
import type { Description } from "../openapi/description.ts";

/** The id of the responding cluster. */
export const CLUSTER: Schema = text("Differs between clusters, also after a recovery.");

/** A success without a body. */
export const DONE: Description["responses"] = { 204: { meaning: "It is done." } };
