/**
 * Counts the round trips of whole transactions on one layout. All links between nodes have the same latency, which is
 * long compared with CPU and disk times. A transaction's duration therefore gives the number of sequential messages.
 *
 * One transaction runs at a time, on a warm session. Every node is the gateway for equally many runs, and the runs
 * choose their rows from both halves of each table in a fixed pattern.
 */
import { must } from '../../base/assert.ts';
import type { Connection, Database } from '../driver/database.ts';
import type { Draw, Schema, Transaction } from '../layouts/schema.ts';
import { shopOf } from '../layouts/shop.ts';
import { tpcbOf } from '../layouts/tpcb.ts';
import { trackerOf } from '../layouts/tracker.ts';

/** Enough rows that the planner uses indexes, and that no two runs of a transaction share a row. */
const ROWS = 600;

export const SCHEMAS: readonly Schema[] = [shopOf(ROWS), trackerOf(ROWS), tpcbOf(ROWS)];

/** Returns whether a run's n-th row is in the upper half of its table. */
type Halves = (n: number) => boolean;

const WARM_UP_RUNS: readonly Halves[] = [() => false, () => true];
/** In these four runs, each row is in each half twice. Any two of three successive rows have all four combinations. */
const MEASURED_RUNS: readonly Halves[] = ['000111', '101010', '011100', '110001'].map(
  (bits) => (n) => bits[n % bits.length] === '1',
);
export const RUNS_PER_GATEWAY = MEASURED_RUNS.length;

/** A new leader's clock starts ahead of the other clocks, and its lease takes a few heartbeats. */
export const SETTLE_MS = 5000;
/** The pause after a run, in round trips. It is uneven, so that runs meet different phases of the periodic traffic. */
const PAUSE_TRIPS = 1.37;
/** A prime number, so that successive rows are distinct and far apart. */
const ROW_STRIDE = 37;

/** `rounding` is the fraction of a one-way delay by which a duration is rounded up. */
interface Timing {
  readonly nodes: number;
  readonly rttMs: number;
  readonly rounding?: number;
}

export interface TransactionRunner {
  /** Lets every gateway prepare the statements and find the ranges. */
  warmUp(transaction: Transaction): Promise<void>;
  /** Returns the mean number of round trips through each node. */
  measure(transaction: Transaction, pauseMs?: number): Promise<number[]>;
  /** Returns the round trips of one run, as a multiple of one half. */
  runOnce(transaction: Transaction, node: number, run: number): Promise<number>;
  close(): void;
}

/** Opens one session on each node. */
export async function connectRunner(
  database: Database,
  schema: Schema,
  { nodes, rttMs, rounding = 0.5 }: Timing,
): Promise<TransactionRunner> {
  const gateways: Connection[] = [];
  for (let i = 0; i < nodes; i++) gateways.push(await database.connect(i));
  const half = schema.rows / 2;
  let [drawn, lastUnique] = [0, schema.rows];
  const drawOf = (isUpper: Halves): Draw => {
    let count = 0;
    const row = (): number => 1 + ((drawn++ * ROW_STRIDE) % half) + (isUpper(count++) ? half : 0);
    return { row, unique: () => ++lastUnique };
  };
  const runOnce: TransactionRunner['runOnce'] = async (transaction, node, run) => {
    const startMs = database.nowMs();
    await transaction.run(must(gateways[node - 1]).sql, drawOf(must(MEASURED_RUNS[run])));
    return Math.floor((2 * (database.nowMs() - startMs)) / rttMs + rounding) / 2;
  };
  return {
    async warmUp(transaction) {
      // A transaction gets the same rows whichever transactions ran before it.
      drawn = schema.transactions.indexOf(transaction) * ROW_STRIDE;
      for (const { sql } of gateways) {
        for (const halves of WARM_UP_RUNS) await transaction.run(sql, drawOf(halves));
      }
    },
    async measure(transaction, pauseMs = PAUSE_TRIPS * rttMs) {
      const means: number[] = [];
      for (let node = 1; node <= nodes; node++) {
        let trips = 0;
        for (let run = 0; run < RUNS_PER_GATEWAY; run++) {
          trips += await runOnce(transaction, node, run);
          await database.sleep(pauseMs);
        }
        means.push(trips / RUNS_PER_GATEWAY);
      }
      return means;
    },
    runOnce,
    close: () => gateways.forEach((gateway) => gateway.close()),
  };
}
