/**
 * Takes over the nodes of a supervisor that was killed (orphan.ts). Node.js can pass sockets only between a parent and
 * its child, so each orphan is drained and started again as a child.
 *
 * Orphans restart one at a time, and only while the other nodes keep a majority. The takeover waits for that without
 * limit. An orphan that does not respond counts toward no majority, so it is killed.
 */
import { acceptorsOf } from '../../../../cluster/clock/acceptors.ts';
import type { Clock } from '../../../../base/env/env.ts';
import type { NodeStatus } from '../../admin/status.ts';
import type { HostNode } from '../directory/host-nodes.ts';
import type { Orphan } from './orphan.ts';

/** The part of a node's status that decides whether it may stop. */
export type NodeView = Pick<NodeStatus, 'nodeId' | 'isReady'> & {
  readonly peers: readonly Pick<NodeStatus['peers'][number], 'nodeId' | 'isUp'>[];
  readonly ranges: readonly Pick<NodeStatus['ranges'][number], 'rangeId' | 'voters'>[];
};

export interface TakeoverHost {
  readonly clock: Pick<Clock, 'monotonicMs'>;
  /** The timer must keep the process alive, because there may be no child yet. */
  sleep(ms: number): Promise<void>;
  /** Once this is aborted, all orphans are stopped and none is started again. */
  readonly stopping: AbortSignal;
  nodes(): readonly HostNode[];
  statusOf(node: HostNode): Promise<NodeView | undefined>;
  start(id: number): void;
  print(text: string): void;
}

/** A node that has not exited this long after it was asked to stop is killed. */
export const STOP_MAX_MS = 15_000;
/** An orphan that has not answered for this long is killed. */
const SILENCE_MAX_MS = 10_000;
/** How long the next orphan waits for a restarted node that no majority needs. */
const RESTART_WAIT_MS = 10_000;
/** After this long without a restart, the supervisor prints what it is waiting for. */
const EXPLAIN_AFTER_MS = 20_000;
const POLL_MS = 100;
const FIRST_RANGE = 1;

interface Tracked {
  readonly orphan: Orphan;
  answeredMs: number;
  /** Set once the orphan is to stop. */
  killAtMs?: number;
}

export class Takeover {
  readonly #host: TakeoverHost;
  readonly #left: Map<number, Tracked>;
  readonly #printed = new Set<string>();
  #restarted = { id: 0, atMs: -Infinity };
  #steppedMs: number;

  constructor(orphans: readonly Orphan[], host: TakeoverHost) {
    this.#host = host;
    const answeredMs = (this.#steppedMs = host.clock.monotonicMs());
    this.#left = new Map(orphans.map((orphan) => [orphan.node.id, { orphan, answeredMs }]));
  }

  /** The nodes that are still orphans. */
  get ids(): readonly number[] {
    return [...this.#left.keys()];
  }

  /** Resolves when no orphan is left. */
  async run(): Promise<void> {
    if (this.#left.size === 0) return;
    const { stopping } = this.#host;
    this.#printOnce(
      `taking over node ${this.ids.join(', node ')} from an earlier supervisor, by restarting one at a time`,
    );
    while (this.#left.size > 0) {
      if (stopping.aborted) {
        for (const each of this.#left.values()) each.killAtMs ??= this.#nowMs + STOP_MAX_MS;
      } else if ([...this.#left.values()].every(({ killAtMs }) => killAtMs === undefined)) {
        await this.#chooseNext();
      }
      for (const each of this.#left.values()) await this.#advance(each);
      await this.#host.sleep(POLL_MS);
    }
  }

  get #nowMs(): number {
    return this.#host.clock.monotonicMs();
  }

  async #advance({ orphan, killAtMs }: Tracked): Promise<void> {
    const { id } = orphan.node;
    if (!(await orphan.isRunning())) {
      this.#left.delete(id);
      this.#restarted = { id, atMs: (this.#steppedMs = this.#nowMs) };
      // Silence counts only while the orphans are being asked.
      for (const each of this.#left.values()) each.answeredMs = this.#nowMs;
      if (!this.#host.stopping.aborted) this.#host.start(id);
      return;
    }
    if (killAtMs === undefined) return;
    orphan.requestStop();
    if (this.#nowMs < killAtMs) return;
    if (orphan.kill()) {
      this.#printOnce(`node ${id} (pid ${orphan.pid}) does not respond: killing it`);
      return;
    }
    this.#printOnce(`node ${id} does not respond: end the process that runs on ${orphan.dir}`);
    if (this.#host.stopping.aborted) this.#left.delete(id);
  }

  /** Marks at most one orphan to be stopped. */
  async #chooseNext(): Promise<void> {
    const host = this.#host;
    const ask = async (node: HostNode): Promise<[number, NodeView | undefined]> => [
      node.id,
      await host.statusOf(this.#left.get(node.id)?.orphan.node ?? node),
    ];
    const views = new Map(await Promise.all(host.nodes().map(ask)));
    const nowMs = this.#nowMs;
    for (const [id, each] of this.#left) {
      if (views.get(id) !== undefined) each.answeredMs = nowMs;
      else if (nowMs - each.answeredMs >= SILENCE_MAX_MS) {
        each.killAtMs = nowMs;
        return;
      }
    }
    const { id: last, atMs } = this.#restarted;
    if (views.get(last)?.isReady !== true && nowMs - atMs < RESTART_WAIT_MS) return;
    for (const [id, each] of this.#left) {
      if (!canStop(id, views)) continue;
      host.print(`restarting node ${id} to supervise it`);
      each.killAtMs = nowMs + STOP_MAX_MS;
      return;
    }
    if (nowMs - this.#steppedMs < EXPLAIN_AFTER_MS) return;
    for (const [id, { orphan }] of this.#left) {
      if (views.get(id) === undefined) continue;
      this.#printOnce(
        `waiting to restart node ${id} until the others keep a majority without it: ` +
          `start the nodes that are down, or force the restart with: quorate drain --data ${orphan.dir}`,
      );
    }
  }

  #printOnce(text: string): void {
    if (!this.#printed.has(text)) this.#host.print(text);
    this.#printed.add(text);
  }
}

/**
 * Checks that each range and the quorum clock keep a majority without the node. One or two voters never do, so there
 * the others only have to be up. `views` has an entry for every node of this host.
 */
function canStop(id: number, views: ReadonlyMap<number, NodeView | undefined>): boolean {
  const own = views.get(id);
  if (own === undefined) return false;
  const serving = own.peers
    .filter(({ nodeId, isUp }) => isUp && (!views.has(nodeId) || views.get(nodeId)?.isReady))
    .map(({ nodeId }) => nodeId);
  return own.ranges
    .flatMap(({ rangeId, voters }) =>
      rangeId === FIRST_RANGE ? [voters, acceptorsOf(voters)] : [voters],
    )
    .filter((voters) => voters.includes(id))
    .every((voters) => {
      const needed = Math.min(Math.floor(voters.length / 2) + 1, voters.length - 1);
      return voters.filter((voter) => serving.includes(voter)).length >= needed;
    });
}
