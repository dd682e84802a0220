/** Busy sequences move from the catalog's leader to keepers, and no client can tell from the values (TXN-51). */
import { beforeAll, describe, expect, it } from 'vitest';
import { must } from '../../base/assert.ts';
import { nodeId } from '../../base/ids.ts';
import { SequenceCluster, numbersFrom } from './sequence-cluster.ts';

describe('busy sequences on five nodes', () => {
  let nodes: SequenceCluster;
  const besides = (keeper: number): number =>
    must(nodes.ids.find((id) => id !== keeper && id !== nodes.at.leader));
  beforeAll(async () => {
    nodes = await SequenceCluster.start(5);
  });

  it('get different keepers without a gap, which then read nothing from the leader', async () => {
    const [a, b] = [await nodes.createBusy('a'), await nodes.createBusy('b')];
    expect(new Set([a, b, nodes.at.leader]).size).toBe(3);
    await nodes.at.world.run(5000);
    expect(await nodes.timed(() => nodes.next(a, 'a'))).toEqual(['251', 0]);
    expect(await nodes.receivers('numbers', () => nodes.load('b', 1))).toEqual([b, b, b, b]);
  });

  it('keep their leases across refills, which leave no gap', async () => {
    const keeper = await nodes.createBusy('refilled');
    const many = "SELECT max(nextval('refilled')) FROM generate_series(1, 5000)";
    expect(await nodes.run(besides(keeper), many)).toBe('5250');
    await nodes.at.world.run(20);
    expect(await nodes.timed(() => nodes.next(keeper, 'refilled'))).toEqual(['5251', 0]);
  });

  it.each([
    ['SELECT last_value FROM s', '250', '251'],
    ["SELECT setval('s', 7)", '7', '8'],
    ['ALTER SEQUENCE s INCREMENT 10', 'ALTER SEQUENCE', '260'],
    ['ALTER SEQUENCE s RESTART', 'ALTER SEQUENCE', '1'],
    ['DROP SEQUENCE s', 'DROP SEQUENCE', '42P01'],
  ])('agree at once with %s', async (text, response, value) => {
    await nodes.run(1, 'DROP SEQUENCE IF EXISTS s');
    const keeper = await nodes.createBusy('s');
    expect(keeper).not.toBe(nodes.at.leader);
    const [found, ms] = await nodes.timed(() => nodes.run(besides(keeper), text));
    expect([found, await nodes.next(keeper, 's')]).toEqual([response, value]);
    expect(ms).toBeLessThan(100);
  });

  it('return to the leader without a gap when one client remains, or none', async () => {
    const lone = besides(await nodes.createBusy('lone'));
    const serverOf = (name: string) => nodes.receivers('numbers', () => nodes.next(lone, name));
    expect(await nodes.load('lone', 40, [lone])).toEqual(numbersFrom(251, 40));
    expect(await serverOf('lone')).toEqual([nodes.at.leader]);
    await nodes.at.world.run(35_000);
    expect([await serverOf('a'), await nodes.next(lone, 'a')]).toEqual([[nodes.at.leader], '253']);
    expect(await nodes.receivers('lease sequences', () => nodes.at.world.run(1000))).toEqual([]);
  });

  it('leave no gap when their keeper shuts down', async () => {
    const keeper = await nodes.createBusy('stopped');
    await nodes.at.cluster.stop(keeper);
    expect(await nodes.next(besides(keeper), 'stopped')).toBe('251');
  });
});

it.each([
  [3, {}],
  [5, { usesLeases: false }],
  [5, { shortcutsOff: ['sequence-keepers'] }],
] as const)('a busy sequence stays at the leader of %i nodes with %j', async (size, settings) => {
  const nodes = await SequenceCluster.start(size, settings);
  await nodes.createBusy('first');
  expect(await nodes.createBusy('s')).toBe(nodes.at.leader);
});

it('a crowd uses delegates without a gap, a lone client does not, and both outlast a lost node', async () => {
  const nodes = await SequenceCluster.start(12);
  const keeper = await nodes.createBusy('s');
  // At this pace, few nodes ask in the same milliseconds.
  for (let i = 0; i < 20; i++) await nodes.load('s', 1).then(() => nodes.at.world.run(15));
  let values: number[] = [];
  const direct = await nodes.receivers('numbers', async () => (values = await nodes.load('s', 20)));
  expect(values).toEqual(numbersFrom(841, 240));
  expect(direct.length).toBeLessThan(150);

  const stalled = must(nodes.ids.find((id) => id !== keeper && id !== nodes.at.leader));
  const running = nodes.ids.filter((id) => id !== stalled);
  nodes.at.cluster.at(stalled).process?.pause();
  const [, stalledMs] = await nodes.timed(() => nodes.load('s', 100, running));
  nodes.at.cluster.at(stalled).process?.resume();
  expect(stalledMs).toBeGreaterThan(500);
  expect(stalledMs).toBeLessThan(1200);
  await nodes.at.world.run(2500);
  await nodes.load('s', 20);

  nodes.at.cluster.net.isolate(nodeId(keeper));
  const others = nodes.ids.filter((id) => id !== keeper);
  const [later, ms] = await nodes.timed(() => nodes.load('s', 1, others));
  expect(later).toEqual(numbersFrom(must(later[0]), 11));
  expect(later[0]).toBeGreaterThan(1080);
  expect(ms).toBeLessThan(3000);

  const lone = () => nodes.load('s', 100, others.slice(-1));
  expect(await nodes.receivers('delegated numbers', lone)).toEqual([]);
});
