/**
 * A test fixture: a simulated cluster in which only the test moves and merges ranges. It has a table `t` with two
 * ranges.
 */
import { expect } from 'vitest';
import type { RangeDescriptor } from '../../cluster/protocol/range-descriptor.ts';
import { isSettled } from '../../cluster/protocol/range-descriptor.ts';
import type { RaftGroup } from '../../cluster/store/raft-group.ts';
import { must } from '../../base/assert.ts';
import { nodeId } from '../../base/ids.ts';
import type { QuorateNode } from '../../src/app/node/quorate-node.ts';
import { ReplicaChecker } from '../../src/app/sim/checkers.ts';
import { SimClient } from '../../src/app/sim/client.ts';
import type { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import type { SimWorld } from '../../src/app/sim/world.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';

/** Range ids. `SYSTEM` holds everything except the table, `LEFT` its rows below 100, and `RIGHT` its remaining rows. */
export const [SYSTEM, LEFT, RIGHT] = [1, 3, 2];
const SOON_MS = 20_000;

export class Reshaping {
  readonly setting: Setting;
  readonly world: SimWorld;
  readonly cluster: EmbeddedCluster;
  #sessions = 0;

  private constructor(setting: Setting) {
    this.setting = setting;
    this.world = setting.world;
    this.cluster = setting.cluster;
  }

  static async start({
    seed = 1,
    founders = 3,
    joining = 2,
    rows = 200,
    settings = {},
    isPlaced = false,
  } = {}): Promise<Reshaping> {
    const it = new Reshaping(await Setting.start(seed, settings, founders));
    for (let count = 0; count < joining; count++) await it.cluster.join();
    for (const { node } of isPlaced ? [] : it.cluster.alive()) node?.placement.stop();
    await it.until(() => it.cluster.alive().every(({ node }) => node?.isReady === true));
    await it.sql(1, 'create table t (id int primary key, n int, pad text)');
    await it.sql(
      1,
      `insert into t select g, 1, repeat('x', 500) from generate_series(1, ${rows}) g`,
    );
    await it.sql(1, 'alter table t split at values (0), (100)');
    return it;
  }

  node(id: number): QuorateNode {
    return must(this.cluster.at(id).node);
  }

  async boot(id: number): Promise<void> {
    await this.cluster.boot(id);
    this.node(id).placement.stop();
  }

  connect(id: number): Promise<Client> {
    return this.world.settle(this.setting.connect(id, undefined, undefined, ++this.#sessions));
  }

  async sql(id: number, text: string): Promise<string> {
    const client = await this.connect(id);
    return this.world.settle(client.run(text)).finally(() => client.session.close());
  }

  /** Returns one line of SHOW RANGES for each range of the table: id, keys, replicas and `why`. */
  async shownRanges(id: number): Promise<string[]> {
    const client = await this.world.settle(SimClient.connect(this.world, this.cluster, id));
    const rows = await this.world.settle(client.query('SHOW RANGES FROM TABLE t'));
    return rows.map((row) => [0, 1, 2, 4, 8].map((i) => row[i] ?? '-').join(' '));
  }

  async until(holds: () => boolean): Promise<void> {
    expect(await this.world.run(SOON_MS, holds), this.cluster.describe()).toBe(true);
  }

  replica(id: number, range: number): RaftGroup | undefined {
    return [...(this.cluster.at(id).node?.store.groups() ?? [])].find(
      ({ rangeId }) => rangeId === range,
    );
  }

  /** Returns the running nodes that have a replica of the range. */
  holders(range: number): number[] {
    return this.cluster
      .alive()
      .flatMap(({ id }) => (this.replica(id, range) === undefined ? [] : id));
  }

  /**
   * Waits until the range has a serving leader and no transfer or replica change in progress. Returns the leader and
   * its descriptor.
   */
  async leaderOf(range: number): Promise<{ id: number; descriptor: RangeDescriptor }> {
    const find = (): number | undefined =>
      this.holders(range).find((id) => {
        const { replica, state } = must(this.replica(id, range));
        const { isServing = false, isTransferring = false } = replica.leaderState ?? {};
        return isServing && !isTransferring && isSettled(state.descriptor);
      });
    await this.until(() => find() !== undefined);
    const id = must(find());
    return { id, descriptor: must(this.replica(id, range)).state.descriptor };
  }

  async lead(range: number, id: number): Promise<void> {
    const { descriptor } = await this.leaderOf(range);
    const { signal } = new AbortController();
    await this.world.settle(
      this.node(id).kv.transferLeader(descriptor.rangeId, nodeId(id), signal),
    );
    await this.until(() => this.replica(id, range)?.replica.leaderState?.isServing === true);
  }

  /**
   * Starts moving a range to `voters`. `done` resolves to undefined on success, and otherwise to the reason for the
   * failure.
   */
  async beginMove(
    range: number,
    voters: readonly number[],
  ): Promise<{ done: Promise<string | undefined> }> {
    const { id, descriptor } = await this.leaderOf(range);
    return { done: this.node(id).changes.move(nodeId(id), descriptor, voters.map(nodeId)) };
  }

  async move(range: number, voters: readonly number[]): Promise<void> {
    const { done } = await this.beginMove(range, voters);
    expect(await this.world.settle(done)).toBeUndefined();
    expect((await this.leaderOf(range)).descriptor.replicas).toEqual(voters);
  }

  /** Makes node 1 the leader of `LEFT` and `right`, and starts merging them. */
  async beginMerge(right = RIGHT): Promise<{ done: Promise<string | undefined> }> {
    for (const range of [LEFT, right]) await this.lead(range, 1);
    await this.world.run(200);
    return { done: this.mergeAtOnce(right) };
  }

  /** Merges `LEFT` and `right`, which node 1 must already lead. */
  mergeAtOnce(right = RIGHT): Promise<string | undefined> {
    const at = (range: number): RangeDescriptor => must(this.replica(1, range)).state.descriptor;
    return this.node(1).changes.merge(nodeId(1), at(LEFT), at(right));
  }

  /**
   * Checks that no change is left half done, that all replicas agree, and that no node stores rows outside its ranges.
   */
  async checkReplicas(): Promise<void> {
    const checker = new ReplicaChecker(this.cluster);
    await this.until(() => checker.leftovers().length === 0);
    await this.world.run(500);
    await checker.compareVersions(this.world);
    await checker.checkNoOrphanedRows(this.world);
    await checker.checkNoOrphanedParts(this.world);
    expect(this.cluster.fatal).toEqual([]);
  }

  /** Partitions the given nodes from the rest of the cluster. They can still reach each other. */
  cutOff(ids: readonly number[]): void {
    const { net, machines } = this.cluster;
    for (const { id: other } of machines.filter(({ id }) => !ids.includes(id))) {
      for (const id of ids.map(nodeId)) {
        net.cut(id, other);
        net.cut(other, id);
      }
    }
  }
}
