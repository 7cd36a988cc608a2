/**
 * Questions to a group: everything except commands and reads of a stream. Each question is one row
 * in the table of its feature, and {@linkcode QUESTIONS} joins these tables. Shards and nodes forward
 * all questions in the same way.
 *
 * @module
 */

import type { Unavailable } from "../../group/mod.ts";
import { BACKUP_QUESTIONS } from "../backups/questions.ts";
import { COLD_QUESTIONS } from "../cold/questions.ts";
import { COPY_QUESTIONS } from "../copies/questions.ts";
import { FOLD_QUESTIONS } from "../folds/questions.ts";
import { LATER_QUESTIONS } from "../later/questions.ts";
import { LOAD_QUESTIONS } from "../load/questions.ts";
import { NODE_QUESTIONS } from "../node_questions.ts";
import { MEMBER_QUESTIONS } from "../replication/questions.ts";
import type { RunningShard } from "../running_shard.ts";
import { SIGNAL_QUESTIONS } from "../signals.ts";
import { LARGE_BODY_QUESTIONS } from "../streams/large_body_questions.ts";
import { STREAM_QUESTIONS } from "../streams/questions.ts";
import { READ_QUESTIONS } from "../streams/read_questions.ts";
import { SUBSCRIPTION_QUESTIONS } from "../subscriptions/questions.ts";
import { joinQuestions, type Question } from "./question.ts";

/** All questions, by name. The names are part of the protocol between nodes. */
export const QUESTIONS = joinQuestions(
  STREAM_QUESTIONS,
  READ_QUESTIONS,
  LARGE_BODY_QUESTIONS,
  FOLD_QUESTIONS,
  COPY_QUESTIONS,
  LATER_QUESTIONS,
  SUBSCRIPTION_QUESTIONS,
  BACKUP_QUESTIONS,
  COLD_QUESTIONS,
  MEMBER_QUESTIONS,
  LOAD_QUESTIONS,
  NODE_QUESTIONS,
  SIGNAL_QUESTIONS,
);

type Questions = typeof QUESTIONS;

/** The name of a question. */
export type QuestionName = keyof Questions;

/** The fields of a question. */
export type FieldsOf<Q extends QuestionName> = Parameters<Questions[Q]["handle"]>[2];

/** The result of a question, if the group was available. */
export type ResultOf<Q extends QuestionName> = Exclude<
  Awaited<ReturnType<Questions[Q]["handle"]>>,
  Unavailable
>;

/** Looks up a question by name. The result is untyped, since each question has its own types. */
export function questionOf(name: string): Question<unknown, unknown, RunningShard> | undefined {
  return Object.hasOwn(QUESTIONS, name)
    ? QUESTIONS[name as QuestionName] as unknown as Question<unknown, unknown, RunningShard>
    : undefined;
}
