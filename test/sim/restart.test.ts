/**
 * Checks that all ranges get leaders quickly after the whole cluster was stopped or killed, however the ranges were
 * split.
 */
import { describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import type { Key } from '../../base/span.ts';
import { tablePrefix } from '../../base/kv/keyspace.ts';
import { EmbeddedCluster } from '../../src/app/sim/cluster.ts';
import { SimWorld } from '../../src/app/sim/world.ts';

/** Maximum time from the restart until every range has a leader. Starting a process takes no time in the simulator. */
const LED_MAX_MS = 2000;

const keyOf = (number: number): Key => `${tablePrefix(5)}${String(number).padStart(5, '0')}` as Key;

class Restart {
  readonly world: SimWorld;
  readonly cluster: EmbeddedCluster;
  readonly #signal = new AbortController().signal;

  constructor(seed: number) {
    this.world = new SimWorld(seed);
    this.cluster = new EmbeddedCluster(this.world, { size: 3 });
  }

  split(at: number): Promise<void> {
    return must(this.cluster.kv(1)).splitAt(keyOf(at), this.#signal);
  }

  async splitInOrder(numbers: readonly number[]): Promise<void> {
    for (const number of numbers) await this.world.settle(this.split(number));
  }

  /** Waits until every range has a serving leader, and returns how many ranges each node leads. */
  async untilLed(ranges: number): Promise<number[]> {
    const led = (): number[] =>
      this.cluster.machines.map(
        ({ node }) =>
          [...(node?.store.groups() ?? [])].filter(({ replica }) => replica.leaderState?.isServing)
            .length,
      );
    const isLed = await this.world.run(
      LED_MAX_MS,
      () => led().reduce((sum, count) => sum + count) === ranges,
    );
    expect(isLed, this.cluster.describe()).toBe(true);
    return led();
  }

  async bootAll(): Promise<void> {
    for (const { id } of this.cluster.machines) await this.cluster.boot(id);
  }

  killAll(): void {
    for (const { id } of this.cluster.machines) this.cluster.crash(id);
  }
}

const upTo = (count: number): number[] => Array.from({ length: count }, (_, i) => i);

describe('all ranges have leaders soon after all nodes have started', () => {
  it.each([
    // Each range is split off the previous one.
    ['a chain', upTo(40)],
    ['one range split again and again', upTo(40).reverse()],
    ['many', upTo(300)],
  ])('%s, killed', async (_, numbers) => {
    const restart = new Restart(1);
    await restart.cluster.start();
    await restart.splitInOrder(numbers);
    restart.killAll();
    await restart.bootAll();
    const led = await restart.untilLed(numbers.length + 1);
    // No node leads more than its share of the ranges.
    expect(Math.max(...led)).toBeLessThanOrEqual(Math.ceil((numbers.length + 1) / 3));
  });

  it('after a graceful shutdown', async () => {
    const restart = new Restart(3);
    await restart.cluster.start();
    await restart.splitInOrder(upTo(12));
    for (const { id } of restart.cluster.machines) await restart.cluster.stop(id);
    await restart.bootAll();
    await restart.untilLed(13);
  });

  it.each(upTo(24))('killed %i ms after the last split was requested', async (ms) => {
    const restart = new Restart(3 + ms);
    await restart.cluster.start();
    await restart.splitInOrder(upTo(5));
    restart.split(5).catch(() => undefined);
    await restart.world.run(ms);
    restart.killAll();
    await restart.bootAll();
    // The last split either happened on all nodes or on none.
    const { world, cluster } = restart;
    await world.run(LED_MAX_MS);
    const counts = cluster.machines.map(({ node }) => [...must(node).store.groups()].length);
    expect([6, 7]).toContain(counts[0]);
    expect(new Set(counts).size).toBe(1);
    await restart.untilLed(must(counts[0]));
  });

  it('with no splits left to replay after ten seconds', async () => {
    const restart = new Restart(30);
    await restart.cluster.start();
    await restart.splitInOrder(upTo(5));
    const unrecorded = (): number =>
      restart.cluster.machines.filter(({ node }) => must(node).store.checkpoints.hasUnrecorded)
        .length;
    expect(unrecorded()).toBe(3);
    await restart.world.run(12_000);
    expect(unrecorded()).toBe(0);
  });
});
