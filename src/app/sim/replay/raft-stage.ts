/**
 * Runs one Raft group for a teaching scenario. It uses `RaftCluster`, which runs the production Raft core and checks
 * its safety properties. Nothing happens unless the scenario commands it, and disk writes are instant. `narrate` records
 * the current state as a replay step.
 */
import type { Message } from '../../../../cluster/raft/messages.ts';
import type { RaftOptions } from '../../../../cluster/raft/raft-options.ts';
import { assert } from '../../../../base/assert.ts';
import type { StateTable, ReplayStep } from '../../console/replay.ts';
import type { ClusterOptions, Member } from '../raft-cluster.ts';
import { RaftCluster } from '../raft-cluster.ts';
import { seededRandom } from '../world.ts';
import { groupSnapshot, messageBoard } from './group-snapshot.ts';

export interface Route {
  readonly from: number;
  readonly to: number;
}

type Choice = (message: Message) => boolean;

export const from =
  (...ids: number[]) =>
  (route: Route): boolean =>
    ids.includes(route.from);
export const to =
  (...ids: number[]) =>
  (route: Route): boolean =>
    ids.includes(route.to);

const ELECTION_TICKS = 10;
const OPTIONS: Partial<RaftOptions> = {
  electionTicks: ELECTION_TICKS,
  heartbeatTicks: 1,
  appendEntriesMax: 16,
  appendBytesMax: 10_000,
  applyBytesMax: 10_000,
  tailBytesMax: 1_000_000,
};
/** Iteration limit for loops that wait for a condition. */
const ROUNDS_MAX = 100;

const isPreVote: Choice = ({ kind }) => kind === 'prevote' || kind === 'prevoteReply';

export class RaftStage {
  readonly steps: ReplayStep[] = [];
  readonly #cluster: RaftCluster;
  readonly #boards: () => StateTable[];
  readonly #down = new Set<number>();
  readonly #cuts: [number, number][] = [];
  readonly #lost = new Set<Message>();
  readonly #numbers = new Map<Message, number>();

  constructor(options: ClusterOptions, boards = (): StateTable[] => []) {
    const raft = { ...OPTIONS, ...options.raft };
    this.#cluster = new RaftCluster({ ...options, raft }, seededRandom(1));
    this.#boards = boards;
  }

  narrate(caption: string, mark?: ReplayStep['mark']): void {
    const messages = this.#cluster.wire.map((message) => {
      const number = this.#numbers.getOrInsertComputed(message, () => this.#numbers.size);
      return { message, number, isLost: this.#isLost(message) };
    });
    const { members } = this.#cluster;
    const snapshot = groupSnapshot({
      members,
      messages,
      down: [...this.#down],
      cuts: [...this.#cuts],
    });
    this.steps.push({
      caption,
      mark,
      picture: snapshot,
      boards: [messageBoard(messages), ...this.#boards()],
    });
  }

  fault(caption: string): void {
    this.narrate(caption, 'fault');
  }

  /* ---------- nodes ---------- */

  /** Restarts every node in `term` with the given log. Each log is a list of entry terms. */
  beginWith(logs: readonly (readonly number[])[], term: number): void {
    logs.forEach((terms, i) => {
      this.#cluster.restartWith(i + 1, terms);
      this.#cluster.at(i + 1).disk.hardState = { term, vote: 0 };
      this.#cluster.crash(i + 1);
    });
  }

  /** Crashes a node. Its applied entries are checkpointed first, as they would be on a real node. */
  kill(id: number): void {
    this.#cluster.compact(id, 0);
    this.#cluster.crash(id);
    this.#down.add(id);
  }

  restart(id: number): void {
    this.#dropLost();
    this.#down.delete(id);
  }

  stepDown(id: number): void {
    this.#cluster.at(id).node.stepDown();
    this.#flush();
  }

  /* ---------- elections ---------- */

  /** Lets an election timeout pass on all followers, then makes the given nodes send pre-vote requests. */
  startPreVote(...ids: number[]): void {
    for (let i = 0; i <= ELECTION_TICKS; i++) {
      for (const { node } of this.#running()) if (!node.isLeader) node.tick(false);
    }
    for (const id of ids)
      assert(this.#cluster.at(id).node.campaign(), `node ${id} cannot start an election`);
    this.#flush();
  }

  deliverPreVotes(): void {
    this.#until(
      () => !this.#cluster.wire.some(isPreVote),
      () => this.deliver(isPreVote),
    );
  }

  /**
   * Repeats pre-votes until the node is a candidate. A first round may be rejected because the node's term is out of
   * date.
   */
  campaign(id: number): void {
    this.#until(
      () => this.#cluster.at(id).node.role === 'candidate',
      () => {
        this.startPreVote(id);
        this.deliverPreVotes();
      },
    );
  }

  /** Runs an election that the node wins. On return, the new leader's first entry is in flight. */
  win(id: number): void {
    this.campaign(id);
    this.deliver();
    this.deliver();
    assert(this.#cluster.at(id).node.isLeader, `node ${id} did not win the election`);
  }

  elect(id: number): void {
    this.win(id);
    this.settle();
  }

  /** Ticks the nodes until an election timer makes one of them a candidate for a new term. Returns that node's id. */
  awaitCandidate(): number {
    const term = Math.max(...this.#running().map(({ node }) => node.term));
    for (let round = 0; round < ROUNDS_MAX; round++) {
      for (const { id, node } of this.#running()) {
        this.#cluster.tick(id);
        this.deliverPreVotes();
        if (node.role === 'candidate' && node.term > term) return id;
      }
    }
    throw new Error('no node became a candidate');
  }

  /* ---------- the network ---------- */

  cut(a: number, b: number): void {
    this.#cuts.push([Math.min(a, b), Math.max(a, b)]);
  }

  /** Returns true if the link is partitioned or the receiver is down. */
  isBroken({ from: sender, to: receiver }: Route): boolean {
    const isCut = this.#cuts.some((link) => link.includes(sender) && link.includes(receiver));
    return isCut || this.#down.has(receiver);
  }

  /** Marks the selected in-flight messages as lost. */
  lose(isChosen: Choice): void {
    for (const message of this.#cluster.wire.filter(isChosen)) this.#lost.add(message);
  }

  /** Drops lost messages and delivers the selected in-flight messages. Their replies are left in flight. */
  deliver(isChosen: Choice = () => true): void {
    this.#dropLost();
    for (const message of this.#cluster.wire.filter(isChosen)) {
      this.#cluster.deliver(this.#cluster.wire.indexOf(message));
    }
    this.#flush();
  }

  /**
   * Delivers all messages and replies, then runs two heartbeat rounds. The first finds lagging followers, and the
   * second spreads the commit index.
   */
  settle(): void {
    for (let beats = 0; beats <= 2; beats++) {
      for (const { id, node } of this.#running()) {
        if (beats > 0 && node.isLeader) this.#cluster.tick(id);
      }
      this.#until(
        () => this.#cluster.wire.length === 0,
        () => this.deliver(),
      );
    }
  }

  #isLost(message: Message): boolean {
    return this.#lost.has(message) || this.isBroken(message);
  }

  #dropLost(): void {
    this.#cluster.wire = this.#cluster.wire.filter((message) => !this.#isLost(message));
  }

  #running(): Member[] {
    return this.#cluster.members.filter(({ id }) => !this.#down.has(id));
  }

  #flush(): void {
    for (const { id, unsynced } of this.#running()) {
      this.#cluster.collect(id);
      while (unsynced.length > 0) this.#cluster.sync(id);
    }
  }

  #until(isDone: () => boolean, act: () => void): void {
    for (let round = 0; !isDone(); round++) {
      assert(round < ROUNDS_MAX, 'the scenario did not reach the state that it waits for');
      act();
    }
  }
}
