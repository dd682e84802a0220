/** Tests the simulator's backup stores and their faults. */
import { describe, expect, it } from 'vitest';
import { MemoryStores } from '../../../src/app/sim/memory-stores.ts';
import { SimClock, SimProcess, SimWorld } from '../../../src/app/sim/world.ts';
import { objectStoreContract, put } from '../../support/object-store-contract.ts';

describe('the contract', () => {
  const stores = new MemoryStores();
  objectStoreContract('file:', () => stores.ports());
});

it.each([
  ['error', 'store_unavailable', false],
  ['denied', 'store_denied', false],
  ['lost_reply', 'store_unavailable', true],
  ['repeated', false, true],
] as const)('the fault %s gives %s', async (fault, outcome, isStored) => {
  const stores = new MemoryStores();
  stores.fault = () => fault;
  const result = put(stores.ports().open('file:a'), 'x');
  expect(await result.catch((error: unknown) => (error as { code: string }).code)).toBe(outcome);
  expect(stores.objects.has('file:a/x')).toBe(isStored);
});

it('stalls in virtual time, and fills up', async () => {
  const world = new SimWorld(1);
  const { env } = new SimProcess(world, new SimClock(world, { skewMs: 0, rate: 1 }));
  const stores = new MemoryStores();
  const store = stores.ports(env.scheduler).open('file:a');
  stores.fault = () => ({ stallMs: 5000 });
  stores.capacityBytes = 1;
  expect(await world.settle(put(store, 'x'))).toBe(true);
  expect(world.nowMs).toBe(5002);
  await expect(world.settle(put(store, 'y'))).rejects.toMatchObject({ code: 'store_full' });
});
