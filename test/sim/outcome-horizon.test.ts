/** Tests commits that fall below the outcome horizon before every participant has resolved them (TXN-12). */
import { afterEach, expect, it, vi } from 'vitest';
import { RangeSender } from '../../cluster/gateway/routing/range-sender.ts';
import { HORIZON_MS } from '../../cluster/replica/range-state.ts';
import { must } from '../../base/assert.ts';
import { attemptTime } from '../../base/ids.ts';
import type { Probe } from '../../base/sim-hooks/probe.ts';
import { addMs } from '../../base/timestamp.ts';
import { withProbes } from '../../src/app/sim/probes.ts';
import { LEFT, RIGHT, Reshaping } from './reshaping.ts';

const GATEWAY = 3;
const BOTH = 'update t set n = 2 where id in (1, 101)';
const READ = 'select n from t where id in (1, 101)';

afterEach(() => vi.restoreAllMocks());

/**
 * Advances the anchor range's outcome horizon past all earlier transactions, by waiting and then writing to the range.
 */
async function passHorizon(test: Reshaping): Promise<void> {
  await test.world.run(HORIZON_MS + 15_000);
  expect(await test.sql(1, 'update t set n = 3 where id = 2')).toBe('UPDATE 1');
}

it("an anchor range keeps a recovered commit's outcome for a participant that was not notified", async () => {
  const test = await Reshaping.start({ joining: 0 });
  for (const range of [LEFT, RIGHT]) await test.lead(range, 1);
  const send = Reflect.get(RangeSender.prototype, 'send');
  const sending = vi.spyOn(RangeSender.prototype, 'send');
  sending.mockImplementation(function (this: RangeSender, to, request, options) {
    const isPartitioned = this.self === GATEWAY || request.rangeId === RIGHT;
    if (request.kind === 'resolve' && isPartitioned) return { kind: 'unsent' };
    return send.call(this, to, request, options);
  });
  expect(await test.sql(GATEWAY, BOTH)).toBe('UPDATE 2');
  await passHorizon(test);
  await test.world.run(15_000);
  sending.mockRestore();
  await test.checkReplicas();
  expect(await test.sql(1, READ)).toBe('SELECT 2 2 2');
});

it('a gateway resolving concurrently with a participant never reports a forgotten commit as aborted', async () => {
  const test = await Reshaping.start({ joining: 0 });
  await test.lead(LEFT, 1);
  await test.lead(RIGHT, GATEWAY);
  const client = await test.connect(GATEWAY);
  await test.setting.all(client, ['begin', BOTH]);
  const held: (() => void)[] = [];
  const late = (): Promise<void> => new Promise((resolve) => held.push(resolve));
  const send = Reflect.get(RangeSender.prototype, 'send');
  const sending = vi.spyOn(RangeSender.prototype, 'send');
  // Delay the participant's recovery request for the anchor's vote. Delay the reply to the gateway's prepare equally,
  // and report its outcome as unknown.
  sending.mockImplementation(function (this: RangeSender, to, request, options) {
    const go = (): ReturnType<typeof send> => send.call(this, to, request, options);
    if (this.self !== GATEWAY || request.rangeId !== LEFT) return go();
    if (request.kind === 'vote') return late().then(go);
    if (request.kind !== 'prepare') return go();
    void go();
    return late().then(() => ({ kind: 'unknown' }));
  });
  const committing = client.run('commit');
  await passHorizon(test);
  sending.mockRestore();
  expect(held).toHaveLength(2);
  for (const release of held) release();
  expect(await test.world.settle(committing)).toBe('40003');
  expect(await test.sql(1, READ)).toBe('SELECT 2 2 2');
});

/**
 * Commits while the leader's clock jumps so far ahead that the attempt is below the outcome horizon on arrival. With
 * `isInFlight`, an entry with that later timestamp is also in flight.
 */
async function commitLate(test: Reshaping, update: string, isInFlight: boolean): Promise<string[]> {
  await test.lead(LEFT, 1);
  const client = await test.connect(1);
  await test.setting.all(client, ['begin', update]);
  const send = Reflect.get(RangeSender.prototype, 'send');
  const sending = vi.spyOn(RangeSender.prototype, 'send');
  sending.mockImplementation(function (this: RangeSender, to, request, options) {
    if (request.kind === 'prepare' && request.rangeId === LEFT) {
      const { replica } = must(test.replica(1, LEFT));
      const ts = addMs(attemptTime(request.attemptId), HORIZON_MS + 1000);
      replica.host.hlc.forward(ts);
      const later = { kind: 'forget', ts, attemptIds: [request.attemptId] } as const;
      if (isInFlight) replica.propose(must(replica.leaderState), later, () => undefined);
    }
    return send.call(this, to, request, options);
  });
  return test.setting.all(client, ['commit']);
}

it.each(['1, 2', '1, 101'])(
  'a large commit of rows %s is rejected if an in-flight entry will drop its staged parts',
  async (ids) => {
    const test = await Reshaping.start({ joining: 0 });
    const update = `update t set n = 2, pad = repeat('y', 1000000) where id in (${ids})`;
    const probes = new Set<Probe>();
    expect(await withProbes(probes, () => commitLate(test, update, true))).toEqual(['40001']);
    expect(probes).toContain('prepare: the attempt was below the outcome horizon');
    await test.checkReplicas();
    expect(await test.sql(1, 'select sum(n) from t')).toBe('SELECT 1 200');
  },
);

it('a commit below the outcome horizon of its own entry fails with 40001, not an unknown outcome', async () => {
  const test = await Reshaping.start({ joining: 0 });
  const update = 'update t set n = 2 where id in (1, 2)';
  expect(await commitLate(test, update, false)).toEqual(['40001']);
  expect(await test.sql(1, 'select sum(n) from t')).toBe('SELECT 1 200');
});
