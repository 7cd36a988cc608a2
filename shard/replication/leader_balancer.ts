import { type Group, LEARNER_LAG_ENTRIES_MAX } from "../../group/mod.ts";
import type { LogLine } from "../../io/mod.ts";
import { FITNESS, type Fitness, IMPAIRED, rankOf } from "../../peer/mod.ts";
import type { MemberId, RaftStatus } from "../../raft/mod.ts";
import { hasReplaced, nodeOf, replaces } from "../../storage/member.ts";
import { usualLeaderOf } from "../assignment.ts";
import type { FitnessMonitor } from "../fitness/mod.ts";
import { connectedMember, type Peers } from "../rpc/peers.ts";
import {
  canLead,
  joined,
  lacksVoter,
  type LearnersSource,
  promoted,
  SILENT_MS_MAX,
} from "./members.ts";
import { MOVE_PAUSE_MS } from "./memberships.ts";
import { type MoveProgress, Moves, type Obstacle, type TargetPlacement } from "./moves.ts";

/**
 * How long a node leads a group before it gives it back, and how long the target must have been
 * ready. A voter that has just started refuses, and the group would wait in vain.
 */
const SETTLED_MS = 5_000;
/**
 * Groups given back per check: this many, or this part of the groups led here, whichever is more.
 */
const GIVEN_BACK_MIN = 4;
const GIVEN_BACK_PART = 1 / 16;
/**
 * A voter counts as unreachable if it has been silent for longer than this. Leadership may then
 * move to a node that can reach that voter.
 */
const UNREACHABLE_MS = 5_000;

/**
 * A node that drains or stops avoids handing its groups to nodes that are at least this impaired.
 */
const TOO_IMPAIRED = FITNESS.damagedTable;

/** A group that this node leads. */
interface Led {
  /** The leader's term. It shows if leadership was lost and regained between two checks. */
  readonly term: number;
  /** When this node became leader, on the monotonic clock. */
  readonly sinceMs: number;
  /** Since when the group's preferred leader has been ready; undefined while it isn't. */
  readySinceMs: number | undefined;
  /** When the group's unreachable members last appeared to be down or starting. */
  downMs?: number;
  /** The target placement from the last {@linkcode LeaderBalancer.moveTowards} call. */
  place?: TargetPlacement;
}

/**
 * Manages the groups that this node leads. It distributes leaders over the nodes, and moves a group
 * to a node that is fitter, or reaches more of the others. It also replaces a member whose node has given up its
 * data. In memory mode, each restart does that.
 */
export class LeaderBalancer {
  readonly #peers: Peers;
  readonly #replaces: boolean;
  readonly #learners: LearnersSource | undefined;
  readonly #log: LogLine;
  /** Nodes that have been logged as too old to join. */
  readonly #outdated = new Set<number>();
  readonly #led = new Map<number, Led>();
  readonly #moves: Moves;
  /** How many groups were handed back to their preferred leaders in the current check. */
  #givenBack = 0;
  #checkedMs = -Infinity;
  /** For each node that this node can't reach although other nodes can: when that began. */
  #missedSinceMs = new Map<number, number>();
  #surveyedMs = -Infinity;
  #stopped = false;
  #draining = false;
  #fitness: Fitness = 0;
  #shouldHandOver = false;

  /**
   * @param replaces whether a node's new data directory always replaces its previous one
   * @param learners tells which learners have all objects; undefined if none can be missing
   */
  constructor(
    peers: Peers,
    replaces: boolean,
    learners?: LearnersSource,
    log: LogLine = () => {},
  ) {
    this.#peers = peers;
    this.#log = log;
    this.#learners = learners;
    this.#replaces = replaces;
    this.#moves = new Moves(peers, learners);
  }

  /**
   * Stops moving groups and replacing members. Other nodes are told, so that they transfer no groups
   * to this one.
   */
  stop(): void {
    this.#stopped = true;
    this.#tellPeers();
  }

  /** Whether this node should lead as few groups as possible. Other nodes are told. */
  get draining(): boolean {
    return this.#draining;
  }

  set draining(draining: boolean) {
    this.#draining = draining;
    this.#tellPeers();
  }

  /** Sets the fitness of this node. Call this before each round of checks. */
  setFitness({ flags, shouldHandOver }: Pick<FitnessMonitor, "flags" | "shouldHandOver">): void {
    this.#fitness = flags;
    this.#shouldHandOver = shouldHandOver;
  }

  /**
   * Whether no majority of the group's voters has free disk space. The leader then only accepts
   * commands that add no data.
   *
   * @param flag another reason why a node can't store entries
   */
  lacksDisk(group: Group, flag: Fitness = FITNESS.fullDisk): boolean {
    const { voters } = group.status().membership;
    const low = voters.filter((id) =>
      (id === group.member ? this.#fitness : this.#fitnessOf(id)) & flag
    );
    return 2 * (voters.length - low.length) <= voters.length;
  }

  #tellPeers(): void {
    this.#peers.draining = this.#draining || this.#stopped;
  }

  /**
   * The voter that should get a group if this node is about to stop, preferably one that is neither
   * drained nor impaired.
   */
  transferTargetOf(status: RaftStatus): MemberId | undefined {
    const below = (rank: Fitness) =>
      transferTargetOf(status, (id) => !this.#mayGetGroups(id) || this.#rankOf(id) >= rank);
    return below(1) ?? below(TOO_IMPAIRED) ?? transferTargetOf(status);
  }

  /**
   * Starts to hand a group over, because this node is being drained. Returns whether that is in
   * progress. There is no hurry, so only voters that can lead immediately get groups.
   *
   * @param below only nodes with a lower rank get it, see {@linkcode rankOf}
   */
  startHandOver(group: Group, below: Fitness = TOO_IMPAIRED): boolean {
    if (!group.leads) return false;
    const status = group.status();
    if (status.transferringTo !== undefined) return true;
    const able = othersOf(status).map(({ id }) => id).filter((id) =>
      canLead(id, status) && this.#mayGetGroups(id) && this.#rankOf(id) < below
    );
    const isOnProbation = (id: MemberId) => (this.#fitnessOf(id) & FITNESS.onProbation) !== 0;
    const costOf = (id: MemberId) => 2 * this.#rankOf(id) + (isOnProbation(id) ? 1 : 0);
    const targets = able.filter((id) => able.every((other) => costOf(id) <= costOf(other)));
    const target = targets[group.id % targets.length];
    return target !== undefined && group.transfer(target) === undefined;
  }

  /** Moves a group's leadership, or replaces members, if needed. Call this about every second. */
  check(group: Group, nowMs: number): void {
    this.#peers.versionUsed = group.state.commandVersion;
    if (!group.leads) {
      this.#led.delete(group.id);
      this.#moves.forget(group.id);
      return;
    }
    // Hand the group over only to a node whose impairment ranks below this value. If all other
    // nodes are at least that impaired, this node keeps leading.
    const below = Math.max(
      this.#draining ? TOO_IMPAIRED : 0,
      this.#shouldHandOver ? rankOf(this.#fitness) : 0,
    );
    if (below > 0 && !this.#stopped && this.startHandOver(group, below)) return;
    const led = this.#led.get(group.id);
    const status = group.status();
    const { term, membership, transferringTo } = status;
    if (led?.term !== term) {
      this.#led.set(group.id, { term, sinceMs: nowMs, readySinceMs: undefined });
      return;
    }
    if (membership.outgoing.length > 0 || transferringTo !== undefined || this.#stopped) return;
    if (led.place === undefined && this.#replace(group, status, nowMs)) return;
    if (this.#moveToBetterConnected(group, status, led, nowMs)) return;
    this.#giveBack(group, status, led, nowMs);
  }

  /**
   * Takes the next step to move a group that this node leads to the wanted voters. Call this about
   * every second, even after it has arrived. After the first call, `check()` replaces no members.
   */
  moveTowards(group: Group, place: TargetPlacement, nowMs: number): MoveProgress {
    const led = this.#led.get(group.id);
    // Wait if this node has only just become the leader, no longer leads, or is stopping.
    if (led === undefined || !group.leads || this.#stopped) return "waiting";
    led.place = place;
    // An order that replaces all voters ends with an election, before the table has its result. The
    // old table would raise the group's size again, and only another order could lower it.
    if (nowMs - led.sinceMs < MOVE_PAUSE_MS && undoesShrinking(group, place)) return "waiting";
    return this.#moves.step(group, place, nowMs);
  }

  /** Returns what blocks a group's move, and for how long; undefined if nothing does. */
  obstacleOf(group: number): Obstacle | undefined {
    return this.#moves.obstacleOf(group);
  }

  /**
   * Takes one step to replace a member: replaces the old one with a learner, or makes a learner a
   * voter.
   */
  #replace(group: Group, status: RaftStatus, nowMs: number): boolean {
    const { id: self, membership, others, commitIndex } = status;
    const { voters, learners } = membership;
    for (const member of [...voters, ...learners]) {
      if (member === self) continue;
      const present = connectedMember(this.#peers, nodeOf(member));
      if (present === undefined || present === member) continue;
      if (!this.#replaces && !replaces(present, member)) continue;
      const change = joined(membership, [present]);
      if (group.outdated(change).length > 0) {
        // mark: a member is not replaced because its node runs an older release
        this.#warnOutdated(nodeOf(member));
        continue;
      }
      // mark: a leader replaces a member that came back without its data
      this.#outdated.delete(nodeOf(member));
      return group.changeMembership(change) === undefined;
    }
    if (!lacksVoter(group)) return false;
    for (const learner of learners) {
      if (!this.#replaces && !hasReplaced(learner)) continue;
      const known = others.find(({ id }) => id === learner);
      if (known?.state !== "replicate" || known.silentMs > SILENT_MS_MAX) continue;
      if (commitIndex - known.match > LEARNER_LAG_ENTRIES_MAX) continue;
      if (this.#learners?.hasAllObjects(group, learner, nowMs) === false) continue;
      // mark: the replacement of a member becomes a voter
      return group.changeMembership(promoted(membership, learner)) === undefined;
    }
    return false;
  }

  #warnOutdated(node: number): void {
    if (this.#outdated.has(node)) return;
    this.#outdated.add(node);
    this.#log(
      `node ${node} cannot join: it runs an older release that cannot apply the logs of the other ` +
        `nodes; start it with their release`,
      "warn",
    );
  }

  /**
   * Moves a group if another voter reaches more nodes. A node without a connection to the leader
   * can't serve the group, although it may be connected to a voter that the leader reaches. That
   * voter should lead.
   */
  #moveToBetterConnected(group: Group, status: RaftStatus, led: Led, nowMs: number): boolean {
    const unreachable = othersOf(status).filter((other) =>
      this.#isUnreachable(other) && !this.#isReplaced(other.id) &&
      (this.#fitnessOf(other.id) & FITNESS.network) === 0
    );
    const voters = status.membership.voters.map(nodeOf);
    const missed = this.#missedNodes(nowMs).filter((node) => !voters.includes(node));
    if (unreachable.length + missed.length === 0) return false;
    // Don't move leadership for a member that is down or was down a moment ago. A starting node
    // connects long before its replicas reply, so another leader wouldn't reach them either.
    const wasDown = nowMs - (led.downMs ?? -Infinity) < UNREACHABLE_MS;
    const isDown = missed.length === 0 &&
      unreachable.every(({ id }) =>
        ((wasDown || this.#hasLinkTo(nodeOf(id))) && this.#reaches(id, status.id)) ||
        !othersOf(status).some((other) => this.#reaches(other.id, id))
      );
    if (isDown) led.downMs = nowMs;
    if (isDown || wasDown) return false;
    const target = othersOf(status).find(({ id }) =>
      this.#isReady(id, status) &&
      (unreachable.some((other) => this.#reaches(id, other.id) && !this.#lacks(other.id, id)) ||
        missed.some((node) => this.#reachedBy(nodeOf(id)).includes(node)))
    );
    return target !== undefined && group.transfer(target.id) === undefined;
  }

  /**
   * Returns the nodes that other nodes have reached lately but this node hasn't, whether or not
   * they have replicas.
   */
  #missedNodes(nowMs: number): number[] {
    if (this.#surveyedMs !== nowMs) {
      const { nodes = [] } = this.#peers, before = this.#missedSinceMs;
      const missed = nodes.filter((node) =>
        !this.#hasLinkTo(node) && nodes.some((other) => this.#reachedBy(other).includes(node))
      );
      this.#missedSinceMs = new Map(missed.map((node) => [node, before.get(node) ?? nowMs]));
      this.#surveyedMs = nowMs;
    }
    return [...this.#missedSinceMs].filter(([, sinceMs]) => nowMs - sinceMs > UNREACHABLE_MS)
      .map(([node]) => node);
  }

  #hasLinkTo(node: number): boolean {
    return this.#peers.peer(node) !== undefined && !this.#peers.hasBadLink?.(node);
  }

  #reachedBy(node: number): readonly number[] {
    return this.#peers.peer(node)?.reaches ?? [];
  }

  /**
   * Whether the member's node came back with another data directory, so that the member no longer
   * exists.
   */
  #isReplaced(member: MemberId): boolean {
    const present = connectedMember(this.#peers, nodeOf(member));
    return present !== undefined && present !== member;
  }

  #fitnessOf(member: MemberId): Fitness {
    return this.#peers.peer(nodeOf(member))?.fitness ?? 0;
  }

  #rankOf(member: MemberId): Fitness {
    return rankOf(this.#fitnessOf(member));
  }

  #mayGetGroups(member: MemberId): boolean {
    const node = nodeOf(member);
    return !this.#peers.peer(node)?.draining && !this.#peers.hasBadLink?.(node);
  }

  #isUnreachable({ id, silentMs }: RaftStatus["others"][number]): boolean {
    return silentMs > UNREACHABLE_MS || this.#peers.hasBadLink?.(nodeOf(id)) === true;
  }

  /**
   * Whether a voter is a good new leader: it could lead at once, wouldn't hand the group on, and
   * reaches all the nodes that this node reaches.
   */
  #isReady(voter: MemberId, status: RaftStatus): boolean {
    if (!canLead(voter, status) || !this.#mayGetGroups(voter)) return false;
    if (this.#rankOf(voter) > rankOf(this.#fitness)) return false;
    const voters = status.membership.voters.map(nodeOf);
    const served = [
      ...othersOf(status).filter((other) => !this.#isUnreachable(other)).map(({ id }) =>
        nodeOf(id)
      ),
      ...this.#peers.nodes?.filter((node) => !voters.includes(node) && this.#hasLinkTo(node)) ?? [],
    ];
    const own = nodeOf(voter), reached = new Set(this.#reachedBy(own));
    return served.every((node) => node === own || reached.has(node));
  }

  /**
   * Whether `from` is known to have no connection to `to`. A node that is locked out may still
   * accept connections, but can't reply to any leader.
   */
  #lacks(from: MemberId, to: MemberId): boolean {
    return this.#peers.peer(nodeOf(from))?.reaches.includes(nodeOf(to)) === false;
  }

  #reaches(from: MemberId, to: MemberId): boolean {
    return this.#reachedBy(nodeOf(from)).includes(nodeOf(to));
  }

  /**
   * Gives a group back to its preferred leader, so that all nodes lead the same number of groups.
   * Only a few move at a time, because a group accepts no commands while it moves. None move to a
   * node that is being drained, is impaired, or is on probation.
   */
  #giveBack(group: Group, status: RaftStatus, led: Led, nowMs: number): void {
    const preferred = preferredOf(group.id, status, led.place);
    if (preferred === status.id) return;
    const isFit = (this.#fitnessOf(preferred) & (IMPAIRED | FITNESS.onProbation)) === 0;
    if (!isFit || !this.#isReady(preferred, status)) {
      led.readySinceMs = undefined;
      return;
    }
    led.readySinceMs ??= nowMs;
    if (nowMs - Math.max(led.sinceMs, led.readySinceMs) < SETTLED_MS) return;
    if (this.#checkedMs !== nowMs) this.#givenBack = 0;
    this.#checkedMs = nowMs;
    if (this.#givenBack >= Math.max(GIVEN_BACK_MIN, this.#led.size * GIVEN_BACK_PART)) return;
    this.#givenBack++;
    group.transfer(preferred);
  }
}

/** Returns the voter that should lead a group. Voters that are to be removed aren't considered. */
function preferredOf(
  group: number,
  { id, membership }: RaftStatus,
  place?: TargetPlacement,
): MemberId {
  const voters = membership.voters
    .filter((member) => place === undefined || place.voters.includes(member))
    .sort((one, other) => nodeOf(one) - nodeOf(other));
  if (place?.leader !== undefined && voters.includes(place.leader)) return place.leader;
  return usualLeaderOf(group, voters) ?? id;
}

/** All voters except this node's. */
function othersOf({ membership, others }: RaftStatus): RaftStatus["others"] {
  return others.filter(({ id }) => membership.voters.includes(id));
}

/**
 * The voter that should get a group: it has the most of the log, has room, and was heard from
 * recently.
 *
 * @param avoids returns whether to skip a voter
 */
export function transferTargetOf(
  status: RaftStatus,
  avoids: (member: MemberId) => boolean = () => false,
): MemberId | undefined {
  let target: MemberId | undefined;
  let most = -1;
  for (const { id, match, silentMs, state, full } of othersOf(status)) {
    if (state === "snapshot" || full || silentMs > SILENT_MS_MAX || match <= most) continue;
    if (avoids(id)) continue;
    target = id;
    most = match;
  }
  return target;
}

/**
 * Whether a placement would undo an operator's shrinking of the group: it has more members than the
 * group's intended size, and omits a current voter.
 */
function undoesShrinking(group: Group, { voters, learners = [] }: TargetPlacement): boolean {
  const wanted = [...voters, ...learners];
  return wanted.length > (group.state.intendedSize?.copies ?? Infinity) &&
    group.core.membership.voters.some((member) => !wanted.includes(member));
}
