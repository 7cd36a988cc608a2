import {
  byteString,
  flag,
  key,
  type ObjectOf,
  optional,
  record,
  text,
  uint,
} from "../../stream/codec/fields.ts";
import { objectName } from "../../stream/cold/commands.ts";
import { toLeader } from "../rpc/question.ts";
import { describeStream } from "./description.ts";

const description = record({
  incarnation: text,
  content_type: text,
  closed: flag,
  first_offset: text,
  tail_offset: text,
  first_position: uint,
  tail_position: uint,
  ttl: optional(uint),
  expires_at: optional(text),
  max_age: optional(uint),
  max_bytes: optional(uint),
  seq: optional(text),
  fold: optional(record({
    builtin: optional(text),
    compact: optional(flag),
    module: optional(text),
    snapshot_every: uint,
    trim: flag,
  })),
  has_own_fold: flag,
  has_forks: flag,
  messages_for_later: uint,
  base: optional(record({
    position: uint,
    offset: text,
    content_type: optional(text),
    fold: optional(text),
  })),
  progress: optional(text),
});

/** What a group has at a path. `object` has the bytes of the stream's base. */
export type DescribedPath = ObjectOf<typeof described>;
const described = {
  cluster: text,
  description: optional(description),
  object: optional(record(objectName)),
  module: optional(byteString),
};

/** Questions to a group's leader about streams that are copied. */
export const COPY_QUESTIONS = {
  /** The description of a stream, if the group has it. With `withModule`, also the code of its fold. */
  describe: {
    ...toLeader(
      { key, withModule: flag },
      record(described),
      ({ state }, { key, withModule }): DescribedPath => {
        const cluster = state.formation, stream = state.streams.get(key);
        if (stream?.softDeleted !== false) return { cluster };
        const found = describeStream(state, stream);
        const module = state.folds.modules.get(found.description.fold?.module ?? "")?.bytes;
        return { cluster, ...found, module: withModule ? module : undefined };
      },
    ),
    since: 11,
  },
} as const;
