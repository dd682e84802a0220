/**
 * A test fixture: a simulated cluster that has grown from three nodes. Each node leads the same number of ranges of the
 * table `t`, which has one row in each. No two ranges of a leader share a follower, as long as there are enough nodes.
 */
import { expect } from 'vitest';
import { must } from '../../base/assert.ts';
import type { NodeId, RangeId } from '../../base/ids.ts';
import { nodeId } from '../../base/ids.ts';
import { isSettled } from '../../cluster/protocol/range-descriptor.ts';
import type { RaftGroup } from '../../cluster/store/raft-group.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import type { QuorateNode } from '../../src/app/node/quorate-node.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { SimClient } from '../../src/app/sim/client.ts';
import { SimWorld } from '../../src/app/sim/world.ts';

export interface SpreadOptions {
  readonly size: number;
  readonly rangesPerNode: number;
  readonly settings?: Partial<NodeSettings>;
  /** Puts each node on its own host. */
  readonly isApart?: boolean;
}

/** What one node has sent, per second. */
export interface Traffic {
  readonly messages: number;
  readonly bytes: number;
}

const SOON_MS = 60_000;
const STEP_MS = 50;

export class SpreadCluster {
  readonly world = new SimWorld(1);
  readonly cluster: EmbeddedCluster;
  readonly ids: readonly NodeId[];
  /** The id of the range of each row. */
  readonly ranges: RangeId[] = [];

  private constructor({ size, settings = {}, isApart = false }: SpreadOptions) {
    this.cluster = new EmbeddedCluster(this.world, {
      size: 3,
      settings: { quietAfterMs: 500, ...settings },
      isApart,
    });
    this.ids = Array.from({ length: size }, (_, i) => nodeId(i + 1));
  }

  static async start(options: SpreadOptions): Promise<SpreadCluster> {
    const it = new SpreadCluster(options);
    const rows = Array.from({ length: options.size * options.rangesPerNode }, (_, row) => row);
    const values = rows.map((row) => `(${row})`).join(', ');
    await it.cluster.start();
    await it.sql(1, 'CREATE TABLE t (id int PRIMARY KEY, n int DEFAULT 0)');
    await it.sql(1, `INSERT INTO t (id) VALUES ${values}`);
    await it.sql(1, `ALTER TABLE t SPLIT AT VALUES ${values}`);
    await it.until(() => it.node(1).store.inKeyOrder().length > rows.length);
    const groups = it.node(1).store.inKeyOrder().slice(-rows.length);
    it.ranges.push(...groups.map(({ rangeId }) => rangeId));
    // Every running node forwards each version of the membership record, so it is cheaper to start the nodes last.
    for (let count = 3; count < options.size; count++) await it.cluster.admit(nodeId(1));
    for (const { id, admission } of it.cluster.machines.slice(3))
      await it.cluster.boot(id, admission);
    await it.until(() => it.ids.every((id) => it.node(id).isReady));
    await it.world.settle(
      Promise.all(rows.map((row) => it.#moveTo(row, it.votersOf(row)))),
      SOON_MS,
    );
    await it.untilQuiet();
    return it;
  }

  node(id: number): QuorateNode {
    return must(this.cluster.at(id).node);
  }

  /** Returns the voters of a row's range, beginning with its leader. */
  votersOf(row: number): NodeId[] {
    const size = this.ids.length;
    const first = 2 * Math.floor(row / size);
    const distances = [0, 1 + (first % (size - 1)), 1 + ((first + 1) % (size - 1))];
    return distances.map((distance) => nodeId(1 + ((row + distance) % size)));
  }

  replica(id: number, row: number): RaftGroup | undefined {
    return this.cluster.at(id).node?.store.group(must(this.ranges[row]));
  }

  leaderOf(row: number): NodeId | undefined {
    return this.ids.find((id) => this.replica(id, row)?.replica.leaderState?.isServing === true);
  }

  /** Returns the highest Raft term of each row's range. */
  terms(): number[] {
    return this.ranges.map((_, row) => {
      const terms = this.votersOf(row).flatMap((id) => this.replica(id, row)?.raft.term ?? []);
      return Math.max(...terms);
    });
  }

  others(...excluded: number[]): NodeId[] {
    return this.ids.filter((id) => !excluded.includes(id));
  }

  connect(id: number): Promise<SimClient> {
    return this.world.settle(SimClient.connect(this.world, this.cluster, id));
  }

  async sql(id: number, text: string): Promise<(string | null)[][]> {
    return this.world.settle((await this.connect(id)).query(text));
  }

  /** Runs until the condition holds, which is checked every `stepMs`. Returns the time that has passed. */
  async until(holds: () => boolean, stepMs = STEP_MS): Promise<number> {
    const fromMs = this.world.nowMs;
    while (!holds() && this.world.nowMs < fromMs + SOON_MS) await this.world.run(stepMs);
    expect(holds()).toBe(true);
    return this.world.nowMs - fromMs;
  }

  /** Waits until the table's ranges are quiescent, and their old replicas are gone. */
  async untilQuiet(): Promise<void> {
    const isQuiet = ({ rangeId, quiet }: RaftGroup): boolean =>
      quiet !== undefined || !this.ranges.includes(rangeId);
    await this.until(() =>
      this.cluster.alive().every(({ id }) => [...this.node(id).store.groups()].every(isQuiet)),
    );
  }

  /** Runs the cluster for some seconds, and returns what each node has sent. */
  async traffic(seconds: number): Promise<Traffic[]> {
    const counters = this.ids.map((id) => this.node(id).env.counters);
    const before = counters.map(({ netMessagesSent, netBytesSent }) => ({
      netMessagesSent,
      netBytesSent,
    }));
    await this.world.run(seconds * 1000);
    return counters.map(({ netMessagesSent, netBytesSent }, i) => ({
      messages: (netMessagesSent - must(before[i]).netMessagesSent) / seconds,
      bytes: (netBytesSent - must(before[i]).netBytesSent) / seconds,
    }));
  }

  /** Returns whether every node of `observers` takes every other node of `peers` to be up, or every one to be down. */
  allSee(observers: readonly NodeId[], peers: readonly NodeId[], state: 'up' | 'down'): boolean {
    return observers.every((id) =>
      peers.every((peer) => peer === id || this.node(id).transport.isUp(peer) === (state === 'up')),
    );
  }

  /** Moves a row's range to the voters, and its leadership to the first of them. */
  place(row: number, voters: readonly NodeId[]): Promise<void> {
    return this.world.settle(this.#moveTo(row, voters), SOON_MS);
  }

  /** Placement runs meanwhile, so a step may have to be repeated. */
  async #moveTo(row: number, voters: readonly NodeId[]): Promise<void> {
    const to = must(voters[0]);
    // A gateway that knows no leader tries the first replica, which must not be right by chance.
    const replicas = voters.toReversed();
    for (;;) {
      const leader = this.leaderOf(row);
      if (leader !== undefined) {
        const group = must(this.replica(leader, row));
        const { descriptor } = group.state;
        const { changes, store } = this.node(leader);
        if (descriptor.replicas.join() !== replicas.join())
          await changes.move(leader, descriptor, replicas);
        else if (isSettled(descriptor) && leader === to) return;
        else if (isSettled(descriptor)) store.transferLeadership(group, to);
      }
      await new Promise<void>((resolve) => this.world.after(2 * STEP_MS, resolve));
    }
  }
}
