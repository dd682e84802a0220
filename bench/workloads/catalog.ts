/** The registry of workloads for `quorate bench run`. */
import { bank } from './bank.ts';
import { bulkChange } from './bulk-change.ts';
import { hotRow, readModifyWrite } from './counters.ts';
import type { Definition } from './definition.ts';
import { ingestWorkloads } from './ingest.ts';
import { pointRead, pointWrite, rangeScan } from './key-value.ts';
import { pgbenchWorkloads } from './pgbench.ts';
import { tpcc } from './tpcc/tpcc.ts';
import { ycsbWorkloads } from './ycsb.ts';

export const WORKLOADS: readonly Definition[] = [
  pointRead,
  pointWrite,
  readModifyWrite,
  hotRow,
  bank,
  rangeScan,
  ...ingestWorkloads,
  bulkChange,
  ...ycsbWorkloads,
  ...pgbenchWorkloads,
  tpcc,
];
