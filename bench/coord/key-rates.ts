/**
 * Measures puts, linearizable gets, and transactions that read and replace a key. Each client has its own keys, so it
 * knows the exact value of each one.
 */
import { must } from '../../base/assert.ts';
import type { Sample } from '../targets/benchmark-target.ts';
import { MEMBERS, VALUE_BYTES } from './coordinator.ts';
import type { EtcdCoordinator } from './etcd-coordinator.ts';
import type { Trial } from './window.ts';
import { violationsOf } from './window.ts';

const CLIENTS = 64;

export type KeyOperation = 'put' | 'get' | 'txn';

export async function measureKeyRate(
  { coordinator, leader, prefix, window }: Trial<EtcdCoordinator>,
  operation: KeyOperation,
  placement: 'leader' | 'spread',
  keysPerClient = 4,
): Promise<Sample> {
  let writes = 0;
  let wrongReads = 0;
  const makeClient = async (index: number) => {
    const member = placement === 'leader' ? leader : index % MEMBERS;
    const client = await coordinator.client(member);
    const entries = Array.from({ length: keysPerClient }, (_, i) => ({
      key: `${prefix}/${index}/${i}`,
      value: '',
    }));
    const write = async (entry: (typeof entries)[number], isTxn = false): Promise<void> => {
      entry.value = `${++writes}:`.padEnd(VALUE_BYTES, 'x');
      if (!isTxn) await client.put(entry.key, entry.value);
      else if (!(await client.replace(entry.key, entry.value))) wrongReads++;
    };
    const get = async ({ key, value }: (typeof entries)[number], from = client): Promise<void> => {
      if ((await from.get(key)) !== value) wrongReads++;
    };
    for (const entry of entries) await write(entry);
    let turn = 0;
    const run = async (): Promise<void> => {
      const entry = must(entries[turn++ % keysPerClient]);
      const startMs = performance.now();
      await (operation === 'get' ? get(entry) : write(entry, operation === 'txn'));
      window.record(startMs);
    };
    const readBack = async (): Promise<void> => {
      const other = await coordinator.client((member + 1) % MEMBERS);
      for (const entry of entries) await get(entry, other);
    };
    return { run, readBack };
  };
  const clients = await Promise.all(Array.from({ length: CLIENTS }, (_, i) => makeClient(i)));
  await window.repeat(clients.map(({ run }) => run));
  await Promise.all(clients.map(({ readBack }) => readBack()));
  const violations = violationsOf({ 'reads that did not return the last write': wrongReads });
  return window.sample(window.rate, violations);
}
