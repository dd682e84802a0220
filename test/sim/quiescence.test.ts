/**
 * Checks that idle ranges quiesce: they send no messages, keep their leases and closed timestamps, and wake when
 * needed.
 */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { nodeId } from '../../base/ids.ts';
import { NodeReporter } from '../../src/app/console/node-report.ts';
import type { NodeSettings } from '../../src/app/node/config.ts';
import type { QuorateNode } from '../../src/app/node/quorate-node.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import type { Client } from './setting.ts';
import { Setting } from './setting.ts';
import { MESSAGES } from '../../cluster/protocol/peer-messages.ts';

const ROWS = 12;
const QUIET_MS = 6000;
const READ = 'SELECT n FROM t WHERE id = 1';

/** A three-node cluster with a table that has one range for each row. */
class Idle {
  readonly at: Setting;

  private constructor(at: Setting) {
    this.at = at;
  }

  static async start(seed: number, settings: Partial<NodeSettings> = {}): Promise<Idle> {
    const idle = new Idle(await Setting.start(seed, settings));
    const ids = Array.from({ length: ROWS }, (_, i) => `(${i + 1})`).join(', ');
    await idle.run(
      1,
      'CREATE TABLE t (id int PRIMARY KEY, n int DEFAULT 0)',
      `INSERT INTO t (id) VALUES ${ids}`,
      `ALTER TABLE t SPLIT AT VALUES ${ids}`,
    );
    await idle.untilQuiet();
    return idle;
  }

  node(id: number): QuorateNode {
    return must(this.at.cluster.at(id).node);
  }

  connect(id: number): Promise<Client> {
    return this.at.world.settle(this.at.connect(id));
  }

  async run(id: number, ...texts: string[]): Promise<string[]> {
    return this.at.all(await this.connect(id), texts);
  }

  /** Returns a node's replicas of the table's ranges, in row order. */
  rowsAt(id: number) {
    const groups = [...this.node(id).store.groups()];
    groups.sort((a, b) => (a.state.descriptor.start < b.state.descriptor.start ? -1 : 1));
    return groups.slice(-ROWS);
  }

  /** Number of replicas of the table's ranges that are not quiescent, on all running nodes. */
  get awakeCount(): number {
    const groups = this.at.cluster.alive().flatMap(({ id }) => this.rowsAt(id));
    return groups.filter(({ quiet }) => quiet === undefined).length;
  }

  /** The node that leads the first row's range, and one other node. */
  get roles(): readonly [number, number] {
    const leader = must(this.rowsAt(1)[0]?.raft.leader);
    return [leader, (leader % 3) + 1];
  }

  async untilQuiet(): Promise<void> {
    const { world, cluster } = this.at;
    expect(await world.run(QUIET_MS, () => this.awakeCount === 0), cluster.describe()).toBe(true);
  }
}

describe('quiescent ranges', () => {
  it('send no messages, serve lease reads and historical reads, and wake individually', async () => {
    const idle = await Idle.start(1);
    const { at } = idle;
    const [leader, other] = idle.roles;
    await at.world.run(QUIET_MS);
    const counted = await at.counted(
      leader,
      () => new Promise<void>((end) => at.world.after(2000, end)),
    );
    expect(counted['raftHeartbeats']).toBe(0);
    const kv = idle.node(other).kv;
    expect((kv.now() - kv.closedTime()) / 4096).toBeLessThan(1500);
    expect(await idle.run(leader, READ)).toEqual(['SELECT 1 0']);
    const past = 'SELECT count(*) FROM t AS OF SYSTEM TIME follower_read_timestamp()';
    expect(await idle.run(other, past)).toEqual([`SELECT 1 ${ROWS}`]);
    expect(idle.awakeCount).toBe(0);

    expect(await idle.run(other, 'UPDATE t SET n = 1 WHERE id = 1')).toEqual(['UPDATE 1']);
    await at.world.run(1500);
    expect(idle.awakeCount).toBe(3);
    expect(await idle.run(other, past.replace('count(*)', 'sum(n)'))).toEqual(['SELECT 1 1']);
    await idle.untilQuiet();
  });

  it('are not woken by being viewed in the console', async () => {
    const idle = await Idle.start(2);
    const look = idle.rowsAt(1).map(({ rangeId }) => rangeId);
    const parts = [1, 2, 3].map((id) => new NodeReporter(idle.node(id)).part(look));
    await idle.at.world.run(50);
    expect(parts.flatMap(({ replicas }) => replicas)).toHaveLength(3 * ROWS);
    expect(idle.awakeCount).toBe(0);
  });

  it('stay awake while a row is locked', async () => {
    const idle = await Idle.start(2);
    const client = await idle.connect(1);
    await idle.at.all(client, ['BEGIN', `${READ} FOR UPDATE`]);
    await idle.at.world.run(2 * QUIET_MS);
    expect(idle.awakeCount).toBe(3);
    await idle.at.all(client, ['ROLLBACK']);
    await idle.untilQuiet();
  });

  it('fail over as fast as active ranges, quiesce with a node down, and catch it up later', async () => {
    const idle = await Idle.start(3);
    const { world, cluster } = idle.at;
    const [leader, one] = idle.roles;
    cluster.crash(leader);
    const followed = (): number =>
      idle.rowsAt(one).filter(({ raft }) => raft.leader === leader).length;
    const before = followed();
    // Followers give up on the leader once their promise has ended, which began with the last coalesced heartbeat.
    await world.run(500);
    expect(followed()).toBe(before);
    await world.run(400);
    expect(followed()).toBe(0);
    expect(await idle.run(one, 'UPDATE t SET n = 2')).toEqual([`UPDATE ${ROWS}`]);
    await idle.untilQuiet();
    await cluster.boot(leader);
    await idle.untilQuiet();
    const applied = (id: number): number[] =>
      idle.rowsAt(id).map(({ state }) => state.appliedIndex);
    expect(applied(leader)).toEqual(applied(one));
  });

  it('elect a new leader when theirs steps down while its node keeps running', async () => {
    const idle = await Idle.start(4);
    const [leader, other] = idle.roles;
    idle.node(leader).store.stepDown();
    expect(await idle.run(other, 'UPDATE t SET n = 3')).toEqual([`UPDATE ${ROWS}`]);
  });

  it('stay awake while a node does not answer coalesced heartbeats', async () => {
    const idle = await Idle.start(5);
    const [leader, older] = idle.roles;
    const group = must(idle.rowsAt(leader)[0]);
    const { term } = group.raft;
    idle.node(older).transport.register(MESSAGES.quietBeat, () => undefined);
    await idle.at.world.run(1500);
    expect(await idle.at.world.run(QUIET_MS, () => group.quiet !== undefined)).toBe(false);
    expect([group.raft.isLeader, group.raft.term]).toEqual([true, term]);
  });

  it('raise their GC threshold once, above all their versions', async () => {
    const idle = await Idle.start(6, { historyMs: 20_000 });
    const { state } = must(idle.rowsAt(1)[0]);
    const { appliedIndex } = state;
    await idle.at.world.run(30_000);
    expect(state.threshold).toBeGreaterThanOrEqual(state.maxTs);
    expect(state.appliedIndex).toBe(appliedIndex + 1);
    await idle.untilQuiet();
  });
});

describe('LEASE-6', () => {
  /**
   * Pauses a leader while its successor is elected. When it resumes, it can only reach the node that voted for the
   * successor. Returns what a read at the old leader sees.
   */
  async function readByOldLeader(): Promise<string | undefined> {
    const idle = await Idle.start(7);
    const { world, cluster } = idle.at;
    const [old, one] = idle.roles;
    const client = await idle.connect(old);
    await idle.at.all(client, [READ, READ]);
    await idle.untilQuiet();
    cluster.net.isolate(nodeId(old));
    cluster.at(old).process?.pause();
    await world.run(2500);
    expect(await idle.run(one, 'UPDATE t SET n = 1 WHERE id = 1')).toEqual(['UPDATE 1']);
    const successor = must(idle.rowsAt(one)[0]?.raft.leader);
    cluster.net.heal();
    cluster.net.cut(successor, nodeId(old));
    cluster.at(old).process?.resume();
    await world.run(150);
    cluster.net.heal();
    return world.settle(client.run(READ));
  }

  it('a heartbeat response does not extend the lease of a range that its sender has woken', async () => {
    expect(await readByOldLeader()).toBe('SELECT 1 1');
    expect(await withBroken('LEASE-6', readByOldLeader)).toBe('SELECT 1 0');
  });
});
