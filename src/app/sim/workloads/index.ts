/** The built-in workloads, by name. */
import type { Workload } from '../workload.ts';
import { bank } from './bank.ts';
import { batches } from './batches.ts';
import { coord } from './coordination/coord.ts';
import { etcd } from './coordination/etcd.ts';
import { foreignKeys } from './foreign-keys.ts';
import { manyReaders, staleReads } from './stale-reads.ts';
import { advisoryLocks } from './advisory-locks.ts';
import { inserts } from './inserts.ts';
import { lists } from './lists.ts';
import { loads } from './loads.ts';
import { pairs } from './pairs.ts';
import { historicalReads } from './historical-reads.ts';
import { predicates } from './predicates/predicates.ts';
import { queues } from './queues.ts';
import { registers } from './registers.ts';
import { reversals } from './reversals.ts';
import { rewrites } from './rewrites.ts';
import { routines } from './routines.ts';
import { schema } from './schema.ts';
import { skew } from './skew.ts';
import { pipelining } from './pipelining.ts';
import { deferredUpdates } from './deferred-updates.ts';
import { slots } from './slots.ts';
import { subscription } from './subscription.ts';
import { tallies } from './tallies.ts';
import { tableChanges } from './table-changes.ts';
import { outbox } from './outbox.ts';
import { documents } from './documents.ts';
import { privileges } from './privileges.ts';

/** A seed selects workloads by position, so changing this order changes the run of every seed. */
export const WORKLOADS: Readonly<Record<string, () => Workload>> = {
  bank,
  batches,
  'many-readers': manyReaders,
  'foreign-keys': foreignKeys,
  'stale-reads': () => staleReads,
  'advisory-locks': advisoryLocks,
  lists: () => lists,
  loads,
  pairs: () => pairs,
  'historical-reads': historicalReads,
  queues,
  registers: () => registers,
  reversals,
  routines,
  schema,
  skew,
  pipelining,
  'deferred-updates': deferredUpdates,
  predicates,
  'table-changes': () => tableChanges,
  coord,
  etcd,
  slots,
  subscription,
  tallies,
  inserts,
  rewrites,
  outbox,
  documents,
  privileges,
};
