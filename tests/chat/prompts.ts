/**
 * What the model must get for a conversation.
 *
 * @module
 */

import type { Turn } from "./model.ts";

/** Returns the questions, words and reminders in a text. Only questions end with `?`. */
export function wordsOf(text: string): string[] {
  return text.match(/\bw\w+\??/g) ?? [];
}

/**
 * Returns the words of each prompt that is right for the last turn. There are several while an earlier
 * answer can still end in several ways.
 *
 * @param expired how many of the first messages retention has deleted
 */
export function promptsOf(turns: readonly Turn[], expired: number): string[][] {
  let prompts: string[][] = [[]];
  let position = 0;
  const add = (extend: (prompt: string[]) => string[][]) => {
    if (position++ >= expired) prompts = prompts.flatMap(extend);
  };
  for (const turn of turns) {
    add((prompt) => [[...prompt, turn.question]]);
    if (turn === turns.at(-1)) break;
    add((prompt) =>
      [...new Set(turn.answers)].map((answer) => {
        const omitted = turn.omittedWith(answer);
        return [...prompt.filter((line) => line !== omitted), answer];
      })
    );
    for (const reminder of turn.reminders) add((prompt) => [[...prompt, reminder]]);
  }
  return prompts.map((prompt) => wordsOf(prompt.join(" ")));
}
