import type { Context } from "../context.ts";
import { CliError, UsageError } from "../errors.ts";

/** Options of {@linkcode retain}. */
export interface RetainOptions {
  /** In ms. */
  readonly maxAge?: number;
  readonly maxBytes?: number;
  readonly dryRun?: boolean;
}

/** Changes how much is kept of a stream, or of all streams in a bucket. */
export async function retain(
  context: Context,
  place: string,
  { maxAge, maxBytes, dryRun = false }: RetainOptions,
): Promise<void> {
  const { screen } = context;
  if (maxAge === undefined && maxBytes === undefined) {
    throw new UsageError("--max-age or --max-bytes is required");
  }
  const key = place.replace(/^\//, "").replace(/\/$/, "");
  const maxAgeSeconds = maxAge && Math.ceil(maxAge / 1_000);
  const limits = { maxAgeSeconds, maxBytes };
  const ursula = await context.streams();
  if (key.includes("/")) {
    const stream = ursula.stream(key);
    if (!dryRun) await stream.retain(limits);
    else if (await stream.info() === undefined) throw new CliError(`there is no stream /${key}`);
  } else {
    const bucket = ursula.bucket(key);
    // Setting the limits would create a missing bucket.
    await bucket.streams().next();
    if (!dryRun) await bucket.create(limits);
  }
  await screen.result({
    place: `/${key}`,
    max_age: maxAgeSeconds,
    max_bytes: maxBytes,
    dry_run: dryRun,
  });
  const changes = [
    ...maxAge === undefined ? [] : [maxAge === 0 ? "at any age" : `for ${maxAgeSeconds} s`],
    ...maxBytes === undefined ? [] : [maxBytes === 0 ? "of any size" : `up to ${maxBytes} bytes`],
  ];
  await screen.line(
    `/${key} ${dryRun ? "would keep" : "keeps"} its newest messages ${changes.join(" and ")}`,
  );
}
