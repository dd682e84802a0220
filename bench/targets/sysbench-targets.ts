/** Runs sysbench's `oltp_read_write` on Quorate and on PostgreSQL with two standbys at SERIALIZABLE. */
import { endpointOf } from '../driver/queries.ts';
import { SERIALIZABLE } from '../peers/postgres.ts';
import { runSysbench, sysbench } from '../peers/sysbench.ts';
import type { Data } from '../runner.ts';
import type { BenchmarkTarget, Group, Limits } from './benchmark-target.ts';
import { toolSample } from './benchmark-target.ts';
import { SERIALIZABLE_PEER, againstPostgres, serverOf } from './postgres-comparison.ts';

const TABLES: Data = { name: 'sysbench', load: (_, on) => sysbench(endpointOf(on), ['prepare']) };

function withThreads(threads: number, limits: Limits): BenchmarkTarget {
  const name = `sysbench-${threads}`;
  const title = `sysbench oltp_read_write, ${threads} threads`;
  return againstPostgres(
    { name, title, limits, peer: SERIALIZABLE_PEER, unit: 'per second', needs: ['sysbench'] },
    async (runner, system, run) => {
      const { endpoints } = await runner.load(await serverOf(runner, system, SERIALIZABLE), TABLES);
      return toolSample(run, (seconds) => runSysbench(endpoints, threads, seconds));
    },
  );
}

export const SYSBENCH_GROUP: Group = [
  withThreads(16, { bar: 1, aim: 2 }),
  withThreads(64, { bar: 2, aim: 4 }),
];
