/**
 * Recognizes the errors with which providers reject a prompt that exceeds the model's context window.
 *
 * @module
 */

/** The code of both OpenAI APIs, and the type of llama.cpp's server. */
const CODES = ["context_length_exceeded", "exceed_context_size_error"];
/** Anthropic and Google have no code for it. Other errors can quote the prompt, so match the start. */
const MESSAGES = [
  /^prompt is too long/,
  /^input length and `?max_tokens`? exceed context limit/,
  /^The input token count (\(\d+\) )?exceeds the maximum number of tokens allowed/,
];

/** Whether an error of the AI SDK or of a provider's SDK, or an event of its stream, is an overflow. */
export function isOverflow(failure: unknown): boolean {
  const { error, data, response, responseBody } = Object(failure);
  const bodies = [failure, error, data, response, parsed(responseBody)];
  return [failure, ...bodies.map((body) => Object(body).error)].some((details) => {
    const { code, type, message } = Object(details);
    return CODES.includes(code) || CODES.includes(type) ||
      MESSAGES.some((start) => start.test(`${message}`));
  });
}

function parsed(body: unknown): unknown {
  try {
    return JSON.parse(`${body}`);
  } catch {
    return undefined;
  }
}
