/**
 * Named transactions that draw numbers from a counter. Another client asks for their outcomes, also while they run. A
 * transaction with an unknown outcome is sometimes repeated under the same name.
 */
import { SQLSTATE } from '../../../../../sql/errors/sqlstate.ts';
import { reached } from '../../../../../base/sim-hooks/probe.ts';
import type { SimClient } from '../../client.ts';
import { attempt, firstValue, hasFailedWith, type CoordRun } from './coord-run.ts';
import { requireCommits, requireEqual } from './coord-run.ts';
import { ROW_COUNT } from './lock-holder.ts';
import type { TableHistory } from './table-history.ts';

const { NAMED_TRANSACTION_COMMITTED, NAMED_TRANSACTION_ABORTED } = SQLSTATE;
/** A clock fault can make a transaction older than the time for which outcomes are kept. */
const FORGOTTEN = SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE;

export interface TicketRow {
  readonly id: number;
  readonly write_id: number;
  readonly number: bigint;
  readonly name: string;
}

interface Named {
  readonly name: string;
  readonly startedAt: string;
}

export class NamedTransactions {
  readonly #run: CoordRun;
  readonly #tickets: TableHistory<TicketRow>;
  readonly #begun: Named[] = [];
  /** The transactions whose clients do not know the outcome. */
  readonly #unknown: Named[] = [];

  constructor(run: CoordRun, tickets: TableHistory<TicketRow>) {
    this.#run = run;
    this.#tickets = tickets;
    run.defer(() => {
      for (const [i, { ts, row }] of tickets.changes.entries())
        requireEqual(row?.number, BigInt(i + 1), `the number that committed at ${ts}`);
    });
  }

  async drawNumber(client: SimClient): Promise<void> {
    const run = this.#run;
    await run.pauseUpTo(800);
    const id = run.newId();
    let named = run.happens(0.3) ? (this.#unknown.shift() ?? this.#begun.at(-1)) : undefined;
    const name = named?.name ?? `t${id}`;
    const work = async (): Promise<void> => {
      const [row] = await client.query(`SELECT now(), coord.name_transaction('${name}')`);
      this.#begun.push((named ??= { name, startedAt: String(row?.[0]) }));
      const number = String(await client.query(`SELECT coord.next('tickets')`));
      await client.query(
        `INSERT INTO tickets VALUES (${run.random.int(1, ROW_COUNT)}, ${id}, ${number}, '${name}') ` +
          'ON CONFLICT (id) DO UPDATE SET write_id = excluded.write_id, number = excluded.number, name = excluded.name',
      );
      if (run.happens(0.3)) await run.pauseUpTo(400);
      if (run.happens(0.1)) await client.query('SELECT 1 / 0');
    };
    const also = [
      NAMED_TRANSACTION_COMMITTED,
      NAMED_TRANSACTION_ABORTED,
      SQLSTATE.DIVISION_BY_ZERO,
    ];
    const outcome = await client.transaction(work, also);
    if (outcome.kind === 'unknown' && named !== undefined) this.#unknown.push(named);
    if (outcome.kind === 'ok' || hasFailedWith(outcome, NAMED_TRANSACTION_COMMITTED))
      this.#checkReported(name, 'committed');
    run.defer(() => {
      const { length } = this.#tickets.changes.filter(({ row }) => row?.write_id === id);
      requireCommits(length, outcome, `attempt ${id} of transaction ${name}`);
    });
  }

  async askOutcome(client: SimClient): Promise<void> {
    await this.#run.pauseUpTo(1000);
    const unknown = this.#unknown.shift();
    const named = unknown ?? this.#begun.at(-this.#run.random.int(1, 3));
    if (named === undefined) return;
    const text = `SELECT coord.transaction_outcome('${named.name}', '${named.startedAt}')`;
    const answer = firstValue(await attempt(client, text, [FORGOTTEN]));
    if (answer !== undefined) this.#checkReported(named.name, answer);
    if (unknown === undefined) return;
    if (answer === undefined) this.#unknown.push(unknown);
    else reached('coord: an unknown outcome was resolved');
  }

  #checkReported(name: string, answer: string): void {
    this.#run.defer(() => {
      const { length } = this.#tickets.changes.filter(({ row }) => row?.name === name);
      const what = `the number of commits of transaction ${name}, which was reported as ${answer},`;
      requireEqual(length, Number(answer === 'committed'), what);
    });
  }
}
