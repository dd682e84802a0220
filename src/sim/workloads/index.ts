/** The built-in workloads, by name. */
import type { Workload } from '../workload.ts';
import { bank } from './bank.ts';
import { batches } from './batches.ts';
import { families } from './families.ts';
import { crowd, fresh } from './fresh.ts';
import { holds } from './holds.ts';
import { lists } from './lists.ts';
import { loads } from './loads.ts';
import { pairs } from './pairs.ts';
import { pasts } from './pasts.ts';
import { queues } from './queues.ts';
import { registers } from './registers.ts';
import { reversals } from './reversals.ts';
import { routines } from './routines.ts';
import { schema } from './schema.ts';
import { skew } from './skew.ts';
import { streams } from './streams.ts';
import { tills } from './tills.ts';

export const WORKLOADS: Readonly<Record<string, () => Workload>> = {
  bank,
  batches,
  crowd,
  families,
  fresh: () => fresh,
  holds,
  lists: () => lists,
  loads,
  pairs: () => pairs,
  pasts,
  queues,
  registers: () => registers,
  reversals,
  routines,
  schema,
  skew,
  streams,
  tills,
};
