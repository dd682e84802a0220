/**
 * The harness of the mutant scenarios: a simulated cluster with the default settings, in which a script holds back
 * messages and waits for events. Every message takes the same time. A scenario must not depend on the seed.
 *
 * The table `t (id, n, pad)` begins with `n = 0` in these rows:
 *
 *   row -1           range SYSTEM, led by node 3
 *   rows 1, 2        range LEFT, led by node 1
 *   rows 101, 102    range RIGHT, led by node 2
 */
import { expect } from 'vitest';
import { must } from '../../../base/assert.ts';
import { nodeId } from '../../../base/ids.ts';
import type { Rule } from '../../../base/sim-hooks/mutant.ts';
import type { Timestamp } from '../../../base/timestamp.ts';
import { addMs } from '../../../base/timestamp.ts';
import type { RangeRequest } from '../../../cluster/protocol/requests.ts';
import { decodeMessage } from '../../../cluster/raft/codec.ts';
import type { Message } from '../../../cluster/raft/messages.ts';
import type { Session } from '../../../sql/session/session-api.ts';
import type { EmbeddedCluster } from '../../../src/app/sim/cluster.ts';
import { withBroken } from '../../../src/app/sim/mutants.ts';
import { CALM_LINKS } from '../../../src/app/sim/switch.ts';
import type { SimWorld } from '../../../src/app/sim/world.ts';
import { LEFT, RIGHT, Reshaping, SYSTEM } from '../reshaping.ts';
import { PROPERTY_SEED } from '../../support/property-runs.ts';

export interface Scenario {
  /** What goes wrong without the rule. */
  readonly violation: string;
  /** Plays the scenario, and returns what its clients have observed. */
  readonly play: (broken: Rule | undefined, seed?: number) => Promise<unknown>;
  readonly intact: unknown;
  readonly broken: unknown;
}

export type Scenarios = Partial<Record<Rule, Scenario>>;

/** A SQL session. Its results are the values of a query, the command tag of another statement, or a SQLSTATE. */
export interface Actor {
  readonly session: Session;
  /** Runs the statements up to the first error, and returns the last result. */
  run(...texts: string[]): Promise<string>;
  /** Like `run`, but does not advance the simulation. */
  send(...texts: string[]): Promise<string>;
}

const ONE_WAY_MS = 1;
/** Enough for any work that is not blocked, and well below a lease and an election timeout. */
const BLOCKED_MS = 250;
const LEAP_MS = 10_000;
const SQLSTATE = /^\d\w{4}$/;

export const read = (...ids: number[]): string => `SELECT n FROM t WHERE ${hasId(ids)}`;
export const increment = (...ids: number[]): string => `UPDATE t SET n = n + 1 WHERE ${hasId(ids)}`;

function hasId(ids: readonly number[]): string {
  return ids.length === 1 ? `id = ${ids.join()}` : `id IN (${ids.join()})`;
}

/** Plays the script on a new cluster. The rule is broken only after the setup. */
export function onStage(
  script: (stage: Stage) => Promise<unknown>,
  nodes = 3,
  settings = {},
): Scenario['play'] {
  return async (broken, seed) => {
    // Seals, and the reservations of new statements, would prevent the interleavings that the scripts need.
    const stage = await Stage.startUnsealed(nodes, { contentionOff: ['new'], ...settings }, seed);
    const observed = await withBroken(broken, () => script(stage));
    expect(stage.cluster.fatal).toEqual([]);
    return observed;
  };
}

export class Stage {
  readonly at: Reshaping;
  readonly world: SimWorld;
  readonly cluster: EmbeddedCluster;
  readonly #releases: (() => void)[] = [];

  private constructor(at: Reshaping) {
    this.at = at;
    this.world = at.world;
    this.cluster = at.cluster;
  }

  static async start(nodes: number, settings = {}, seed = PROPERTY_SEED): Promise<Stage> {
    const founders = Math.min(nodes, 3);
    const at = await Reshaping.start({
      seed,
      founders,
      joining: nodes - founders,
      rows: 0,
      settings,
    });
    at.cluster.net.faults = { ...CALM_LINKS, delayMinMs: ONE_WAY_MS, delayMaxMs: ONE_WAY_MS };
    const stage = new Stage(at);
    await stage.sql(1, `INSERT INTO t SELECT unnest(ARRAY[-1, 1, 2, 101, 102]), 0, 'x'`);
    if (nodes > 1)
      for (const [i, range] of [LEFT, RIGHT, SYSTEM].entries()) await at.lead(range, i + 1);
    // A node that has not cached the table and its leaders would take other paths.
    for (const { id } of at.cluster.machines) await stage.sql(id, 'TABLE t', read(1), read(101));
    await stage.untilBlocked();
    return stage;
  }

  /** See `Setting.unsealed`. */
  static async startUnsealed(...options: Parameters<typeof Stage.start>): Promise<Stage> {
    const stage = await Stage.start(...options);
    stage.at.setting.unsealed();
    return stage;
  }

  /* ---------- clients ---------- */

  /** Opens a session and runs the statements, which must succeed. */
  async connect(node: number, ...texts: string[]): Promise<Actor> {
    const client = await this.at.connect(node);
    const send = async (...statements: string[]): Promise<string> => {
      let result = '';
      for (const text of statements) if (!SQLSTATE.test(result)) result = await client.run(text);
      return result.replace(/^SELECT \d+ ?/, '');
    };
    const run: Actor['run'] = (...statements) => this.world.settle(send(...statements));
    expect(await run(...texts), texts.join('; ')).not.toMatch(SQLSTATE);
    return { session: client.session, send, run };
  }

  /** Runs the statements, which must succeed, in a new session. Returns the last result. */
  async sql(node: number, ...texts: string[]): Promise<string> {
    const result = await (await this.connect(node)).run(...texts);
    expect(result, texts.join('; ')).not.toMatch(SQLSTATE);
    return result;
  }

  /** Lets all work proceed as far as the faults and locks allow. */
  async untilBlocked(): Promise<void> {
    await this.world.run(BLOCKED_MS);
  }

  /** Gives `work` the chance to finish under the faults. Then ends the faults, and waits for it. */
  async finish<T>(work: Promise<T>): Promise<T> {
    await this.untilBlocked();
    this.heal();
    return this.world.settle(work);
  }

  /* ---------- faults ---------- */

  /** Ends all faults of the network, and delivers what was held back. */
  heal(): void {
    this.cluster.net.heal();
    for (const release of this.#releases.splice(0)) release();
  }

  holdLinks(senders: readonly number[], receivers: readonly number[]): void {
    for (const from of senders)
      for (const to of receivers) this.cluster.net.hold(nodeId(from), nodeId(to));
  }

  /** Holds back the chosen Raft messages of a range. Returns a function that ends the fault. */
  holdRaft(range: number, isChosen: (message: Message) => boolean = () => true): () => void {
    const gate = this.#newGate();
    for (const { id, process } of this.cluster.alive()) {
      const { store } = this.at.node(id);
      const deliver = store.onRaftMessage.bind(store);
      store.onRaftMessage = (from, rangeId, bytes) => {
        if (gate.isOpen || rangeId !== range || !isChosen(decodeMessage(bytes)))
          deliver(from, rangeId, bytes);
        else void gate.opened.then(() => process?.run(() => deliver(from, rangeId, bytes)));
      };
    }
    return gate.open;
  }

  /** Holds back the chosen range requests, also those that a node sends to itself. Returns a function like `holdRaft`. */
  holdRequests(isChosen: (request: RangeRequest) => boolean): () => void {
    const gate = this.#newGate();
    for (const { id, process } of this.cluster.alive()) {
      const { store } = this.at.node(id);
      const handle = store.handle.bind(store);
      store.handle = (request, ...rest) => {
        if (gate.isOpen || !isChosen(request)) return handle(request, ...rest);
        return new Promise((resolve) => {
          void gate.opened.then(() => process?.run(() => resolve(handle(request, ...rest))));
        });
      };
    }
    return gate.open;
  }

  watchRequests(onRequest: (request: RangeRequest) => void): void {
    this.holdRequests((request) => {
      onRequest(request);
      return false;
    });
  }

  /** Keeps the participants of two-phase commits from learning that they have committed. */
  holdCommitDecisions(range?: number): void {
    this.holdRequests(
      (request) =>
        request.kind === 'resolve' &&
        request.commitTs > 0 &&
        (range === undefined || range === request.rangeId),
    );
  }

  holdPrepares(range: number): () => void {
    return this.holdRequests(({ kind, rangeId }) => kind === 'prepare' && rangeId === range);
  }

  #newGate(): { isOpen: boolean; readonly opened: Promise<void>; readonly open: () => void } {
    const { promise: opened, resolve }: PromiseWithResolvers<void> = Promise.withResolvers();
    const open = (): void => {
      gate.isOpen = true;
      resolve();
    };
    const gate = { isOpen: false, opened, open };
    this.#releases.push(open);
    return gate;
  }

  /** Sets a node's hybrid logical clock far ahead of all others, and returns its reading. */
  leap(node: number, ms = LEAP_MS): Timestamp {
    const { hlc } = this.at.node(node);
    hlc.forward(addMs(hlc.read(), ms));
    return hlc.read();
  }

  /** Returns the timestamp that a new snapshot would get at the node. */
  gather(node: number): Promise<Timestamp> {
    return this.world.settle(this.at.node(node).clock.gather());
  }

  /* ---------- leaders ---------- */

  async leadEverything(node: number): Promise<void> {
    for (const range of [SYSTEM, LEFT, RIGHT]) await this.at.lead(range, node);
    await this.sql(node, 'TABLE t');
  }

  /** Waits until nodes 2 and 3 serve all ranges. */
  untilNode1IsReplaced(): Promise<void> {
    const isServed = (range: number): boolean =>
      [2, 3].some((id) => this.at.replica(id, range)?.replica.leaderState?.isServing);
    return this.at.until(() => [SYSTEM, LEFT, RIGHT].every(isServed));
  }

  /**
   * Makes `successor` the leader of `LEFT` at once. The nodes in `minority`, which include its leader, get none of that
   * range's Raft messages from the others.
   */
  async deposeUnnoticed(minority: readonly number[], successor: number): Promise<void> {
    this.holdRaft(LEFT, ({ from, to }) => minority.includes(from) !== minority.includes(to));
    const group = must(this.at.replica(successor, LEFT));
    const { leader, term } = group.raft;
    const order = { kind: 'timeoutNow', from: must(leader), to: nodeId(successor), term } as const;
    group.wake();
    group.raft.step(order);
    group.replica.host.wake(group.rangeId);
    await this.at.until(() => group.replica.leaderState?.isServing === true);
    // This updates its router, which would send the next request to the old leader.
    this.at.node(successor).kv.leaderOf(group.state.descriptor.start);
  }

  /** Transfers `LEFT` from node 1 to node 2. Node 1 does not learn that the transfer has succeeded. */
  async transferUnnoticed(): Promise<void> {
    const { raft, rangeId } = must(this.at.replica(1, LEFT));
    const { term } = raft;
    this.holdRaft(LEFT, (message) => message.to === 1 && message.term > term);
    void this.at.node(3).kv.transferLeader(rangeId, nodeId(2), new AbortController().signal);
    await this.untilNode1IsReplaced();
  }
}
