/** A backup service on in-memory stores, for tests that build a SQL layer without a node. */
import type { BackupEnv } from '../../src/app/backup/backup-host.ts';
import { BackupService } from '../../src/app/backup/backup-service.ts';
import type { SqlBudget } from '../../src/app/backup/job-memory.ts';
import { JobMemory } from '../../src/app/backup/job-memory.ts';
import { MemoryStores } from '../../src/app/sim/memory-stores.ts';
import type { KvClient } from '../../base/kv/kv-client.ts';

/** The number of services on each store. Their environments have the same seed, but their names must differ. */
const serviceCounts = new WeakMap<MemoryStores, number>();

export function memoryBackups(
  kv: KvClient,
  { clock, scheduler }: Pick<BackupEnv, 'clock' | 'scheduler'>,
  stores = new MemoryStores(),
  budget?: SqlBudget,
): BackupService {
  const number = (serviceCounts.get(stores) ?? 0) + 1;
  serviceCounts.set(stores, number);
  let draws = 0;
  const bytes = (count: number): Uint8Array => {
    const drawn = Buffer.alloc(count);
    drawn.writeUInt32BE(number);
    drawn.writeUInt32BE(++draws, 4);
    return drawn;
  };
  const log = { info: () => undefined, warn: () => undefined };
  const env = { clock, scheduler, random: { bytes }, log };
  return new BackupService({
    kv,
    env,
    ports: stores.ports(),
    clusterId: 'local',
    // Tests let days pass by moving only the wall clock.
    startedMs: -Infinity,
    memory: new JobMemory(budget),
  });
}
