/** A node that serves an unordered sequence under a lease stops before the sequence changes (TXN-51). */
import { expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { nodeId, rangeId } from '../../base/ids.ts';
import type { Rule } from '../../base/sim-hooks/mutant.ts';
import { SeededRandom } from '../../bench/driver/random.ts';
import { withBroken } from '../../src/app/sim/mutants.ts';
import { SequenceCluster } from './sequence-cluster.ts';
import { scaledRuns, shiftedSeed } from '../support/property-runs.ts';

it.each<[string, Rule]>([
  ['reachable', 'TXN-37'],
  ['reachable', 'TXN-51'],
  ['cut off', 'TXN-51 expiry'],
  ['reachable', 'TXN-51 setval'],
  ['suspended', 'TXN-51 expiry'],
])('a node that is %s follows setval, unless %s is broken', async (fault, rule) => {
  const nodes = await SequenceCluster.start(4);
  const { cluster, world, leader } = nodes.at;
  const follows = async (name: string): Promise<boolean> => {
    const holder = await nodes.createBusy(name, 'NO ORDER');
    const { clock, process } = cluster.at(holder);
    await world.run(20);
    if (fault !== 'reachable') cluster.net.isolate(nodeId(holder));
    if (fault === 'suspended') {
      clock.suspend();
      process?.pause();
    }
    expect(await nodes.run(leader, `SELECT setval('${name}', 9000)`)).toBe('9000');
    if (fault === 'suspended') clock.wake();
    cluster.net.heal();
    const next = nodes.send(holder, `SELECT nextval('${name}')`);
    process?.resume();
    const value = await world.settle(next);
    await world.run(2000);
    return value === '9001';
  };
  expect([await follows('a'), await withBroken(rule, () => follows('b'))]).toEqual([true, false]);
});

/** `setval` jumps by this much, which is more than the nodes can allocate in between. */
const JUMP = 10_000_000;
const SEEDS = 2 * scaledRuns(1);

/** Returns the violations of uniqueness and order. Only `setval` raises the floor of the unordered sequence `u`. */
async function drawUnderFaults(seed: number): Promise<string[]> {
  const nodes = await SequenceCluster.start(7, {}, seed);
  const { cluster, world } = nodes.at;
  const random = new SeededRandom(seed, 0);
  const floors = { o: 0, u: 0 };
  const seen = new Set<string>();
  const violations: string[] = [];
  const draw = async (id: number): Promise<void> => {
    const name = random.between(0, 2) === 0 ? 'u' : 'o';
    const floor = floors[name];
    const call = `CASE WHEN g <= ${random.between(1, 4)} THEN nextval('${name}') END`;
    const response = await nodes.send(id, `SELECT '#' || ${call} FROM generate_series(1, 4) g`);
    for (const value of (response.match(/(?<=#)\d+/g) ?? []).map(Number)) {
      if (value <= floor || seen.has(`${name} ${value}`))
        violations.push(`${name}: ${value} after ${floor}`);
      seen.add(`${name} ${value}`);
      if (name === 'o') floors.o = Math.max(floors.o, value);
    }
  };
  const busy = new Set<number>();
  const drawFor = async (steps: number, stepMs: number): Promise<void> => {
    for (let step = 0; step < steps; step++) {
      for (const { id } of cluster.alive().filter((each) => !busy.has(each.id))) {
        busy.add(id);
        void draw(id).then(() => busy.delete(id));
      }
      await world.run(stepMs);
    }
  };
  await nodes.run(1, 'CREATE SEQUENCE o; CREATE SEQUENCE u NO ORDER');
  for (let round = 1; round <= 4; round++) {
    const servers = await nodes.receivers('numbers', () => drawFor(50, 4));
    const { leader } = nodes.at;
    const victim = nodeId([servers.at(-1), leader][random.between(0, 2)] ?? random.between(1, 7));
    const other = must(nodes.ids.filter((id) => id !== victim)[random.between(0, 5)]);
    const setter = await world.settle(nodes.at.connect(other, 'quorate', 'u', 100 + round));
    const fault = random.between(0, 3);
    if (fault === 0) cluster.crash(victim);
    else if (fault === 1) cluster.net.isolate(victim);
    else if (fault === 2) cluster.net.clog(nodeId(leader), victim, 700);
    else {
      const [kv, { signal }] = [must(cluster.kv(leader)), new AbortController()];
      kv.transferLeader(rangeId(1), nodeId(1 + (leader % 3)), signal).catch(() => undefined);
    }
    const name = random.between(0, 1) === 0 ? 'u' : 'o';
    const set = setter.run(`SELECT setval('${name}', ${round * JUMP})`).then((response) => {
      if (response.startsWith('SELECT')) floors[name] = Math.max(floors[name], round * JUMP);
    });
    await drawFor(20, 150);
    cluster.net.heal();
    if (fault === 0) {
      await world.settle(cluster.boot(victim));
      await nodes.connect(victim);
      busy.delete(victim);
    }
    await world.settle(set);
    await drawFor(5, 500);
  }
  expect(seen.size).toBeGreaterThan(1000);
  return violations;
}

it.each(Array.from({ length: SEEDS }, (_, i) => shiftedSeed(i + 1)))(
  'values are unique and in order under the faults of seed %i',
  async (seed) => {
    expect(await drawUnderFaults(seed)).toEqual([]);
  },
);
