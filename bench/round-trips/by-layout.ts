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

export class TransactionRunner {
  /** The fraction of a one-way delay by which a duration is rounded up. */
  rounding = 0.5;
  readonly #database: Database;
  readonly #schema: Schema;
  readonly #rttMs: number;
  readonly #gateways: readonly Connection[];
  #lastUnique: number;
  #drawn = 0;

  static async connect(
    database: Database,
    { schema, nodes, rttMs }: { schema: Schema; nodes: number; rttMs: number },
  ): Promise<TransactionRunner> {
    const gateways: Connection[] = [];
    for (let i = 0; i < nodes; i++) gateways.push(await database.connect(i, nodes));
    return new TransactionRunner(database, schema, rttMs, gateways);
  }

  private constructor(
    database: Database,
    schema: Schema,
    rttMs: number,
    gateways: readonly Connection[],
  ) {
    this.#database = database;
    this.#schema = schema;
    this.#rttMs = rttMs;
    this.#gateways = gateways;
    this.#lastUnique = schema.rows;
  }

  /** Lets every gateway prepare the statements and find the ranges. */
  async warmUp(transaction: Transaction): Promise<void> {
    // A transaction gets the same rows whichever transactions ran before it.
    this.#drawn = this.#schema.transactions.indexOf(transaction) * ROW_STRIDE;
    for (const { sql } of this.#gateways) {
      for (const halves of WARM_UP_RUNS) await transaction.run(sql, this.#draw(halves));
    }
  }

  /** Returns the mean number of round trips through each node. */
  async measure(transaction: Transaction, pauseMs = PAUSE_TRIPS * this.#rttMs): Promise<number[]> {
    const means: number[] = [];
    for (let node = 1; node <= this.#gateways.length; node++) {
      let trips = 0;
      for (let run = 0; run < RUNS_PER_GATEWAY; run++) {
        trips += await this.runOnce(transaction, node, run);
        await this.#database.sleep(pauseMs);
      }
      means.push(trips / RUNS_PER_GATEWAY);
    }
    return means;
  }

  /** Returns the round trips of one run, as a multiple of one half. `onStep` receives each statement as it is sent. */
  async runOnce(
    transaction: Transaction,
    node: number,
    run: number,
    onStep?: (text: string) => void,
  ): Promise<number> {
    const { sql } = must(this.#gateways[node - 1]);
    const startMs = this.#database.nowMs();
    await transaction.run(
      (text, ...values) => {
        onStep?.(values.length === 0 ? text : `${text} -- ${values.join(', ')}`);
        return sql(text, ...values);
      },
      this.#draw(must(MEASURED_RUNS[run])),
    );
    const halves = (2 * (this.#database.nowMs() - startMs)) / this.#rttMs;
    return Math.floor(halves + this.rounding) / 2;
  }

  close(): void {
    for (const gateway of this.#gateways) gateway.close();
  }

  #draw(isUpper: Halves): Draw {
    const half = this.#schema.rows / 2;
    let count = 0;
    return {
      row: () => 1 + ((this.#drawn++ * ROW_STRIDE) % half) + (isUpper(count++) ? half : 0),
      unique: () => ++this.#lastUnique,
    };
  }
}
