/** Measures puts and linearizable gets. Each client has its own keys, so it knows the exact value of each one. */
import { must } from '../../base/assert.ts';
import type { Sample } from '../targets/benchmark-target.ts';
import { MEMBERS, VALUE_BYTES } from './coordinator.ts';
import type { EtcdCoordinator } from './etcd-coordinator.ts';
import type { Trial } from './window.ts';
import { violationsOf } from './window.ts';

const CLIENTS = 64;
const KEYS_PER_CLIENT = 4;

export async function measureKeyRate(
  { coordinator, leader, prefix, window }: Trial<EtcdCoordinator>,
  operation: 'put' | 'get',
  placement: 'leader' | 'spread',
): Promise<Sample> {
  let writes = 0;
  let wrongReads = 0;
  const makeClient = async (index: number) => {
    const member = placement === 'leader' ? leader : index % MEMBERS;
    const client = await coordinator.client(member);
    const entries = Array.from({ length: KEYS_PER_CLIENT }, (_, i) => ({
      key: `${prefix}/${index}/${i}`,
      value: '',
    }));
    const put = (entry: (typeof entries)[number]): Promise<number> => {
      entry.value = `${++writes}:`.padEnd(VALUE_BYTES, 'x');
      return client.put(entry.key, entry.value);
    };
    const get = async ({ key, value }: (typeof entries)[number], from = client): Promise<void> => {
      if ((await from.get(key)) !== value) wrongReads++;
    };
    await Promise.all(entries.map(put));
    let turn = 0;
    const run = async (): Promise<void> => {
      const entry = must(entries[turn++ % KEYS_PER_CLIENT]);
      const startMs = performance.now();
      await (operation === 'put' ? put(entry) : get(entry));
      window.record(startMs);
    };
    const readBack = async (): Promise<void> => {
      const other = await coordinator.client((member + 1) % MEMBERS);
      await Promise.all(entries.map((entry) => get(entry, other)));
    };
    return { run, readBack };
  };
  const clients = await Promise.all(Array.from({ length: CLIENTS }, (_, i) => makeClient(i)));
  await window.repeat(clients.map(({ run }) => run));
  await Promise.all(clients.map(({ readBack }) => readBack()));
  const violations = violationsOf({ 'reads that did not return the last write': wrongReads });
  return window.sample(window.rate, violations);
}
