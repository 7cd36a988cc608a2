/** Lets workers learn what this program deletes, see `cancellation.ts`. */
export const deletions: { onSend?: (path: string, response: Promise<unknown>) => void } = {};
