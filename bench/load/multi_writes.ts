/**
 * Sends many small writes quickly, as multi-writes.
 *
 * @module
 */

const ITEMS = 1_000;
const SENDERS = 2;

/**
 * Sends `count` items with the same ASCII body, and repeats those that an overload rejects.
 *
 * @param itemOf returns an item without its length
 */
export async function writeAll(
  origin: string,
  count: number,
  body: string,
  itemOf: (n: number) => object,
): Promise<void> {
  let next = 0;
  await Promise.all(Array.from({ length: SENDERS }, async () => {
    while (next < count) {
      let items = Array.from(
        { length: Math.min(ITEMS, count - next) },
        () => ({ ...itemOf(next++), length: body.length }),
      );
      while (items.length > 0) {
        const request = `${JSON.stringify(items)}\n${body.repeat(items.length)}`;
        const response = await fetch(`${origin}/__ursula/writes`, {
          method: "POST",
          body: request,
        });
        const text = await response.text(), sent = items;
        if (response.status === 503) continue;
        const failed = text.trim().split("\n").map((line) => JSON.parse(line))
          .filter(({ status }) => !(status < 300));
        const error = failed.find(({ body }) => !/"overloaded"/.test(body));
        if (error !== undefined) throw new Error(JSON.stringify(error));
        items = failed.flatMap(({ item }) => sent[item] ?? []);
      }
    }
  }));
}
