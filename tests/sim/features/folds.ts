/**
 * Folds on streams and on their bucket. All folds of a run are of one kind, so each can continue from
 * the state of any other.
 *
 * @module
 */

import type { Fold } from "../../../client/mod.ts";
import { rebuilt } from "../../folds/modules.ts";
import { oneOf } from "../plan.ts";
import { Violation } from "../violation.ts";
import { unless } from "./caller.ts";
import type { History, Settings } from "./history.ts";
import { CHECKSUM, POISON, ROWS, withDecimalStrings, withNumericKeys } from "./kinds.ts";
import { withoutLimits } from "./limits.ts";
import { BUCKET, type Scene, type Trait } from "./scene.ts";
import { publish } from "./snapshots.ts";
import { auditStoredStates } from "./stored_states.ts";

const SNAPSHOT_CHANCE = 0.3;
/** The states of a stream that has lost messages can't be checked, so few runs have one. */
const NEGLECT_CHANCE = 0.25;
const NEGLECT_MS_MAX = 4_000;

/**
 * Every stream has a fold, which the owner replaces, binds again, and moves between stream and
 * bucket. No state may lose a message, unless the owner discards it.
 */
export function folds(scene: Scene): Trait {
  const { random } = scene;
  const ofBucket = () => scene.owner.ursula.bucket(BUCKET).fold;
  scene.kind = withDecimalStrings(withNumericKeys(scene.kind));

  async function bind(target: Settings, fold: Fold, replace = rebuilds): Promise<void> {
    const { isSettled } = target.owner;
    const compact = scene.compacts && scene.kind === ROWS && random.chance(0.7) || undefined;
    const snapshotEvery = oneOf(random, [1, 100, 400, undefined]);
    const trim = scene.trims && !compact && random.chance(0.6);
    scene.hadTrim ||= trim;
    const code = scene.kind.fold;
    const build = rebuilds && typeof code !== "string" ? rebuilt(code, random.below(3)) : code;
    const set = () => fold.set(build, { snapshotEvery, trim, compact, replace });
    // A late request can have bound the previous one again.
    const attempt = () => (isSettled ? set() : unless(/fold_exists/, set())).then(() => true);
    // A bucket refuses while an interrupted deletion of its fold hasn't reached all groups.
    const mayWait = target === scene && !isSettled;
    while (!await (mayWait ? unless(/fold_state_needed/, attempt()) : attempt())) {
      await scene.pause(1_000);
    }
    target.hasFold = true;
    if (target !== scene || !scene.owner.isSettled) return;
    const text = (await scene.owner.connect().send(`/${BUCKET}/streams/fold`)).text();
    const { trim: trims, snapshot_every: every } = JSON.parse(text);
    if (trims === trim && every === (snapshotEvery ?? every)) return;
    throw new Violation("features", `the bucket's fold has other settings than it got: ${text}`);
  }

  /** Returns false if the fold stays, because its state has deleted messages. */
  async function unbind(target: Settings, fold: Fold, discardState = false): Promise<boolean> {
    target.hasFold = false;
    const isRefused =
      await unless(/fold_state_needed/, fold.delete({ discardState })) === undefined;
    target.hasFold = isRefused;
    return !isRefused;
  }

  async function rebindStream(history: History): Promise<void> {
    const { fold } = history.stream;
    const hadFold = history.hasFold;
    if (hadFold && !await unbind(history, fold)) return;
    if (hadFold && history.wasLimited && random.chance(SNAPSHOT_CHANCE)) {
      // The next fold has to begin with this snapshot, and not with the older state that was kept.
      await scene.append(history, [scene.nextMessage()]);
      await history.appending;
      await publish(history, history.stored);
    }
    if (!hadFold || !scene.hasFold) await bind(history, fold);
  }

  async function rebindBucket(): Promise<void> {
    if (!scene.hasFold || await unbind(scene, ofBucket())) await bind(scene, ofBucket());
  }

  /** Once, a stream has no fold while a limit deletes messages. */
  async function neglect(history: History): Promise<void> {
    if (!mayNeglect || !history.hasFold || history.limits === undefined) return;
    mayNeglect = false;
    history.hasLost = true;
    if (!await unbind(history, history.stream.fold, true)) return;
    await scene.append(history, Array.from({ length: 8 }, () => scene.nextMessage()));
    await scene.pause(NEGLECT_MS_MAX);
    await bind(history, history.stream.fold);
  }

  const usesBucket = random.chance(0.5);
  /** Whether each binding of a module is another build. */
  const rebuilds = random.chance(0.5);
  // A fork gets the fold of its bucket, which can't read the state of another build in its source.
  const usesOwn = !(usesBucket && rebuilds);
  let mayNeglect = !usesBucket && random.chance(NEGLECT_CHANCE);
  return {
    begin: () => usesBucket ? rebindBucket() : Promise.resolve(),
    async onStream(history) {
      if (usesOwn && (!scene.hasFold || random.chance(0.3))) {
        await bind(history, history.stream.fold);
      }
    },
    actions: {
      "get the state": checkFold,
      ...usesOwn && {
        // With a fold on the bucket, the stream is never without one.
        "bind its fold again": (history) =>
          scene.hasFold
            ? rebindStream(history)
            : withoutLimits(scene, [history], () => rebindStream(history)),
      },
      "replace a fold": (history) =>
        usesBucket && (!usesOwn || random.chance(0.5))
          ? bind(scene, ofBucket(), true)
          : bind(history, history.stream.fold, true),
      ...mayNeglect && { "leave it without a fold": neglect },
      ...usesBucket && {
        "bind the bucket's fold again": () => withoutLimits(scene, scene.living, rebindBucket),
      },
    },
    async audit() {
      for (const history of scene.living) await checkFold(history);
      await auditStoredStates(scene);
    },
  };
}

/** Folds may publish their states as snapshots. */
export function trimmingFolds(scene: Scene): Trait {
  scene.add(folds);
  scene.trims = true;
  return {};
}

/** Readers from the beginning may get rows. */
export function compactingFolds(scene: Scene): Trait {
  scene.add(folds);
  if (scene.kind !== CHECKSUM) scene.kind = ROWS;
  scene.compacts = true;
  async function readRows(history: History): Promise<void> {
    if (scene.kind !== ROWS || !(await history.stream.fold.info())?.compact) return;
    for await (const { messages, offset } of history.stream.open({ live: false }).batches()) {
      if (history.isSettled) {
        history.checkState(ROWS.stateOf(messages), history.countBefore(offset));
      }
      return;
    }
  }
  return { actions: { "read the rows": readRows } };
}

/** Some messages let the fold fail, until the owner skips them with a snapshot. */
export function failingFolds(scene: Scene): Trait {
  scene.add(folds);
  scene.kind = CHECKSUM;

  /** Skips the message at which the fold has failed. Returns false if there is none. */
  async function repair(history: History): Promise<boolean> {
    const failed = await checkFold(history);
    if (failed !== undefined) await publish(history, failed + 1);
    return failed !== undefined;
  }

  return {
    actions: {
      async poison(history) {
        if (history.poisoned === Infinity) await scene.append(history, [POISON]);
        else if (scene.random.chance(0.3)) await repair(history);
      },
    },
    async audit() {
      for (const history of scene.living) while (await repair(history));
    },
  };
}

/** Checks the state of a stream. If its fold has failed, returns the number of that message. */
async function checkFold(history: History): Promise<number | undefined> {
  const { stored, stream } = history;
  // A late request can have deleted the fold.
  const stateOf = (lenient: boolean) =>
    history.isSettled ? stream.state({ lenient }) : unless(/fold_not/, stream.state({ lenient }));
  const current = await unless(/fold_failed/, stateOf(false));
  if (current?.error !== undefined) throw history.violation("a failed fold has returned a state");
  const found = current ?? await stateOf(true);
  if (found === undefined) return undefined;
  history.checkFolded(found, stored);
  return found.error === undefined ? undefined : history.countBefore(found.offset);
}
