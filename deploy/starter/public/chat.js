// @ts-check
import { Ursula } from "@ursula/client";

/** @typedef {{ user: string, streamsUrl: string, token: string }} Session */
/** @typedef {{ id: string, text: string }} Question */

/**
 * Opens the chat of the user who is logged in.
 *
 * @param {() => Promise<Session>} getSession called for each request, so that tokens are fresh
 */
export async function openChat(getSession) {
  const { user, streamsUrl } = await getSession();
  const ursula = new Ursula(streamsUrl, { token: async () => (await getSession()).token });
  /** @type {import("@ursula/client").Stream<Question>} */
  const questions = ursula.stream(`chats/${user}/questions`);
  await questions.create();

  /**
   * @param {Question} question
   * @returns {import("@ursula/client").Stream<string>} the words of its answer
   */
  const answerTo = ({ id }) => ursula.stream(`chats/${user}/answers/${id}`);

  /** @param {string} text */
  async function ask(text) {
    const question = { id: crypto.randomUUID(), text };
    // Created first, so that all tabs can wait for the first word.
    await answerTo(question).create();
    await questions.append(question);
    return question;
  }

  return { user, ursula, questions, answerTo, ask };
}
