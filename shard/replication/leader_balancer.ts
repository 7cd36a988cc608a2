import { type Group, LEARNER_LAG_ENTRIES_MAX } from "../../group/mod.ts";
import type { LogLine } from "../../io/mod.ts";
import type { MemberId, RaftStatus } from "../../raft/mod.ts";
import { hasReplaced, nodeOf, replaces } from "../../storage/member.ts";
import type { DiskPace } from "../load/disk.ts";
import { connectedMember, type Peers } from "../rpc/peers.ts";
import {
  canLead,
  joined,
  lacksVoter,
  type LearnersSource,
  promoted,
  SILENT_MS_MAX,
} from "./members.ts";
import { HELD_MS } from "./memberships.ts";
import { type MoveProgress, Moves, type Obstacle, type Place } from "./moves.ts";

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
/** A voter that has been silent for longer may be reachable for another leader. */
const UNREACHABLE_MS = 5_000;

/** A group that this node leads. */
interface Led {
  /** The term in which it leads: leadership can leave and return between two checks. */
  readonly term: number;
  /** When it began to lead, in ms of the monotonic clock. */
  readonly sinceMs: number;
  /** Since when the group's preferred leader has been ready; undefined while it isn't. */
  readySinceMs: number | undefined;
  /** When its silent members were last down or starting. */
  downMs?: number;
  /** Where the group should be, if {@linkcode LeaderBalancer.moveTowards} said so. */
  place?: Place;
}

/**
 * Manages the groups that this node leads. It distributes leaders over the nodes, and moves a group
 * to a node that reaches more of the others. It also replaces a member whose node has given up its
 * data. In memory mode, each restart does that.
 */
export class LeaderBalancer {
  readonly #peers: Peers;
  readonly #replaces: boolean;
  readonly #learners: LearnersSource | undefined;
  readonly #log: LogLine;
  /** Nodes that the log has reported as too old to join. */
  readonly #outdated = new Set<number>();
  readonly #led = new Map<number, Led>();
  readonly #moves: Moves;
  /** Groups given back in the current check. */
  #givenBack = 0;
  #checkedMs = -Infinity;
  #stopped = false;
  #draining = false;
  #diskSlow = false;
  #diskLow = false;
  #diskTooSlowToLead = false;

  /**
   * @param replaces whether every other store of a node replaces the one before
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

  /**
   * Sets the state of this node's disk. If it is slow, other nodes keep the groups that they lead,
   * and get those that this node leads.
   */
  setDiskState(
    { slow, tooSlowToLead }: Pick<DiskPace, "slow" | "tooSlowToLead">,
    isLow = false,
  ): void {
    this.#diskTooSlowToLead = tooSlowToLead;
    this.#diskSlow = slow;
    this.#peers.diskLow = this.#diskLow = isLow;
    this.#tellPeers();
  }

  /** Whether no majority has disk space, so that the leader only accepts what adds no data. */
  lacksDisk(group: Group): boolean {
    const { voters } = group.status().membership;
    const low = voters.filter((id) => id === group.member ? this.#diskLow : this.#isDiskLow(id));
    return 2 * (voters.length - low.length) <= voters.length;
  }

  #tellPeers(): void {
    this.#peers.draining = this.#draining || this.#diskSlow || this.#stopped;
  }

  /**
   * The voter that should get a group if this node is about to stop, preferably one that isn't
   * being drained.
   */
  transferTargetOf(status: RaftStatus): MemberId | undefined {
    return this.#availableTargetOf(status) ?? transferTargetOf(status);
  }

  /**
   * Starts to hand a group over because this node is being drained. Returns whether that is in
   * progress. There is no hurry, so only voters that can lead immediately get groups.
   */
  handsOver(group: Group): boolean {
    if (!group.leads) return false;
    const status = group.status();
    if (status.transferringTo !== undefined) return true;
    const targets = othersOf(status).filter(({ id }) =>
      canLead(id, status) && !this.#isDraining(id)
    );
    const target = targets[group.id % targets.length];
    return target !== undefined && group.transfer(target.id) === undefined;
  }

  /**
   * Checks a group, above all if this node leads it. Call this about every second.
   *
   * @param isDiskLow whether this node refuses writes that another node might accept
   */
  check(group: Group, nowMs: number, isDiskLow: boolean): void {
    this.#peers.versionUsed = group.state.commandVersion;
    if (!group.leads) {
      this.#led.delete(group.id);
      this.#moves.forget(group.id);
      return;
    }
    const leaves = this.#draining || this.#diskTooSlowToLead;
    if (leaves && !this.#stopped && this.handsOver(group)) return;
    const led = this.#led.get(group.id);
    const status = group.status();
    const { term, membership, transferringTo } = status;
    if (led?.term !== term) {
      this.#led.set(group.id, { term, sinceMs: nowMs, readySinceMs: undefined });
      return;
    }
    if (membership.outgoing.length > 0 || transferringTo !== undefined || this.#stopped) return;
    if (led.place === undefined && this.#replace(group, status, nowMs)) return;
    if (isDiskLow) {
      const target = this.#availableTargetOf(status);
      if (target !== undefined) group.transfer(target);
      return;
    }
    if (this.#moveToBetterConnected(group, status, led, nowMs)) return;
    this.#giveBack(group, status, led, nowMs);
  }

  /**
   * Takes the next step to move a group that this node leads to the wanted voters. Call this about
   * every second, also when the group is there: from then on, only this changes its members.
   */
  moveTowards(group: Group, place: Place, nowMs: number): MoveProgress {
    const led = this.#led.get(group.id);
    // The node has just begun to lead, or is about to stop.
    if (led === undefined || !group.leads || this.#stopped) return "waiting";
    led.place = place;
    // An order that replaces all voters ends with an election, before the table has its result. The
    // old table would raise the group's size again, and only another order could lower it.
    if (nowMs - led.sinceMs < HELD_MS && undoesShrinking(group, place)) return "waiting";
    return this.#moves.step(group, place, nowMs);
  }

  /** Why a group doesn't get to its new voters, and for how long; undefined if it does. */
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
    const unreachable = othersOf(status).filter(({ id, silentMs }) =>
      silentMs > UNREACHABLE_MS && !this.#isReplaced(id)
    );
    if (unreachable.length === 0) return false;
    // A node that starts is connected long before its replicas reply, to whichever node leads.
    const wasDown = nowMs - (led.downMs ?? -Infinity) < UNREACHABLE_MS;
    const isDown = unreachable.every(({ id }) =>
      (wasDown && this.#reaches(id, status.id)) ||
      !othersOf(status).some((other) => this.#reaches(other.id, id))
    );
    if (isDown) led.downMs = nowMs;
    if (wasDown) return false;
    const target = othersOf(status).find(({ id }) =>
      canLead(id, status) && !this.#isDraining(id) && this.#reachesAll(id, status) &&
      unreachable.some((other) => this.#reaches(id, other.id) && !this.#lacks(other.id, id))
    );
    return target !== undefined && group.transfer(target.id) === undefined;
  }

  /**
   * Whether the member's node came back with another store, so that the member no longer exists.
   */
  #isReplaced(member: MemberId): boolean {
    const present = connectedMember(this.#peers, nodeOf(member));
    return present !== undefined && present !== member;
  }

  #isDraining(member: MemberId): boolean {
    return this.#peers.peer(nodeOf(member))?.draining ?? false;
  }

  #isDiskLow(member: MemberId): boolean {
    return this.#peers.peer(nodeOf(member))?.diskLow ?? false;
  }

  #availableTargetOf(status: RaftStatus): MemberId | undefined {
    return transferTargetOf(
      status,
      (member) => this.#isDraining(member) || this.#isDiskLow(member),
    );
  }

  /** Whether the voter is connected to all others that this node hears from. */
  #reachesAll(voter: MemberId, status: RaftStatus): boolean {
    return othersOf(status).every(({ id, silentMs }) =>
      id === voter || silentMs > UNREACHABLE_MS || this.#reaches(voter, id)
    );
  }

  /**
   * Whether a node is known to have no connection to another. One that is locked out may still accept
   * connections, but can't reply to any leader.
   */
  #lacks(from: MemberId, to: MemberId): boolean {
    return this.#peers.peer(nodeOf(from))?.reaches.includes(nodeOf(to)) === false;
  }

  #reaches(from: MemberId, to: MemberId): boolean {
    return this.#peers.peer(nodeOf(from))?.reaches.includes(nodeOf(to)) ?? false;
  }

  /**
   * Gives a group back to its preferred leader, so that all nodes lead the same number of groups.
   * Only a few move at a time, because a group accepts no commands while it moves. None move to a
   * node that is being drained.
   */
  #giveBack(group: Group, status: RaftStatus, led: Led, nowMs: number): void {
    const preferred = preferredOf(group.id, status, led.place);
    if (preferred === status.id) return;
    const isReady = canLead(preferred, status) && !this.#isDraining(preferred) &&
      this.#reachesAll(preferred, status);
    if (!isReady) {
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

/** The preferred leader of a group: a voter that stays one. */
function preferredOf(group: number, { id, membership }: RaftStatus, place?: Place): MemberId {
  const voters = membership.voters
    .filter((member) => place === undefined || place.voters.includes(member))
    .sort((one, other) => nodeOf(one) - nodeOf(other));
  if (place?.leader !== undefined && voters.includes(place.leader)) return place.leader;
  return voters[group % voters.length] ?? id;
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

/** Logs who leads a shard's groups, with one line for all changes since the last check. */
export class LeaderChanges {
  readonly #log: LogLine;
  #known: ReadonlyMap<number, MemberId | undefined> = new Map();
  /** The groups that had no leader at the last check. */
  readonly #vacant = new Set<number>();

  constructor(log: LogLine) {
    this.#log = log;
  }

  /** Checks the groups. Call this about every second. */
  check(groups: Iterable<Group>): void {
    let changed = 0;
    const led = new Map<number, number>();
    let leaderless = 0;
    const before = this.#known;
    const known = this.#known = new Map<number, MemberId | undefined>();
    for (const group of groups) {
      const { leader: current, membership: { voters, learners } } = group.status();
      // A planned transfer leaves a group without a leader for a moment, which is no reason to warn.
      const leader = current ?? (this.#vacant.has(group.id) ? undefined : before.get(group.id));
      if (current === undefined) this.#vacant.add(group.id);
      else this.#vacant.delete(group.id);
      // A replica that was removed hears no more of the group.
      if (!voters.includes(group.member) && !learners.includes(group.member)) continue;
      if (!before.has(group.id) || before.get(group.id) !== leader) changed++;
      known.set(group.id, leader);
      if (leader === undefined) leaderless++;
      else led.set(nodeOf(leader), (led.get(nodeOf(leader)) ?? 0) + 1);
    }
    if (changed === 0) return;
    const nodes = [...led].sort(([one], [other]) => one - other);
    const parts = nodes.map(([node, count]) => `node ${node} leads ${count}`);
    if (leaderless > 0) parts.push(`${leaderless} have no leader`);
    const line = `leaders changed in ${changed} of ${known.size} groups: ${parts.join(", ")}`;
    this.#log(line, leaderless > 0 ? "warn" : "info");
  }
}

/** Whether a place has more copies than the group's log asks for, and lacks one of its voters. */
function undoesShrinking(group: Group, { voters, learners = [] }: Place): boolean {
  const wanted = [...voters, ...learners];
  return wanted.length > (group.state.intendedSize?.copies ?? Infinity) &&
    group.core.membership.voters.some((member) => !wanted.includes(member));
}
