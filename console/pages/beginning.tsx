import type { StreamFacts } from "../api/streams.ts";

/** Says why a stream's first messages are missing, and which will go next. */
export function Beginning(
  { facts, onOpenSnapshot }: { facts: StreamFacts; onOpenSnapshot: () => void },
) {
  const { earliest, snapshot, pendingSnapshot, limits } = facts;
  const hasLimit = (limits.max_age ?? limits.max_bytes) !== undefined;
  return (
    <>
      {earliest === 0 ? null : snapshot !== null
        ? (
          <p class="remark">
            A <button type="button" onClick={onOpenSnapshot}>snapshot</button>{" "}
            has replaced the messages before {earliest}.
          </p>
        )
        : (
          <p class="remark">
            Retention has deleted the messages before {earliest}
            {hasLimit ? "." : ", under an earlier limit or in the source of this fork or copy."}
          </p>
        )}
      {pendingSnapshot === null ? null : (
        <p class="remark">
          A snapshot at {Number(pendingSnapshot)}{" "}
          is pending. It replaces the earlier messages once no subscription needs them.
        </p>
      )}
    </>
  );
}
