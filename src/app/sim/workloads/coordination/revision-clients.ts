/** Clients that swap rows by `row_revision`, and that follow tables with `coord.watch` from node to node. */
import { SQLSTATE } from '../../../../../sql/errors/sqlstate.ts';
import type { SimClient } from '../../client.ts';
import { attempt, hasFailedWith, type CoordRun } from './coord-run.ts';
import { requireCommits, requireEqual, requireThat } from './coord-run.ts';
import type { TableHistory } from './table-history.ts';

export const SWAPPED_COUNT = 2;
/** No run keeps less history than this. */
const HISTORY_MIN_MS = 1000;

export interface WatchedRow {
  readonly id: number;
  readonly write_id: number;
}

export interface SwappedRow extends WatchedRow {
  /** The revision that the writer expected. */
  readonly based_on: bigint | null;
}

/** A watch of some tables. It outlives the sessions that poll for it. */
export interface TableWatch {
  readonly tables: readonly TableHistory<WatchedRow>[];
  /** Limits the watch to the rows with this id. */
  readonly prefix?: number;
  after?: number | undefined;
}

export class RevisionClients {
  readonly #run: CoordRun;
  readonly #swapped: TableHistory<SwappedRow>;
  /** The newest revision that a watch has returned. Every later read must see it. */
  #delivered = 0;

  constructor(run: CoordRun, swapped: TableHistory<SwappedRow>) {
    this.#run = run;
    this.#swapped = swapped;
    run.defer(() => {
      for (const { ts, row, old } of swapped.changes) {
        if (row === undefined || old === undefined) continue;
        const what = `the revision that the swap at ${ts} expected`;
        requireEqual(Number(row.based_on), this.#versionAt(row.id, ts - 1).ts, what);
      }
    });
  }

  async swap(client: SimClient): Promise<void> {
    const run = this.#run;
    await run.pauseUpTo(800);
    const [id, writeId, delivered] = [
      run.random.int(1, SWAPPED_COUNT),
      run.newId(),
      this.#delivered,
    ];
    const [row] = await client.query(`SELECT row_revision, write_id FROM swapped WHERE id = ${id}`);
    const revision = Number(row?.[0]);
    run.defer(() => {
      const read = { ts: revision, writeId: Number(row?.[1]) };
      const expected = this.#versionAt(id, Math.max(revision, delivered));
      requireEqual(read, expected, `row ${id}, read after the delivery of ${delivered},`);
    });
    await run.pauseUpTo(400);
    const outcome = await attempt(
      client,
      `UPDATE swapped SET write_id = ${writeId}, based_on = ${revision} WHERE id = ${id} AND row_revision = ${revision}`,
    );
    const { nowMs } = run;
    run.defer(() => {
      const { changes } = this.#swapped;
      const { length } = changes.filter((change) => change.row?.write_id === writeId);
      if (outcome.kind !== 'ok' || outcome.value.tag !== 'UPDATE 0') {
        requireCommits(length, outcome, `swap ${writeId}`);
        return;
      }
      const next = changes.find((change) => change.row?.id === id && change.ts > revision);
      const problem = `swap ${writeId} from revision ${revision} was wrongly reported as lost`;
      requireThat(length === 0 && next !== undefined && next.appliedMs <= nowMs, problem);
    });
  }

  /** Makes one call of `coord.watch`. Returns true if it has returned events, so that more may be waiting. */
  async poll(watch: TableWatch, client: SimClient, timeoutMs: number): Promise<boolean> {
    const after = (watch.after ??= Number(await client.query('SELECT coord.revision()')));
    const names = watch.tables.map(({ name }) => `'${name}'`).join(', ');
    const outcome = await attempt(
      client,
      `SELECT revision, table_name, op, old->>'write_id', new->>'write_id' FROM coord.watch(ARRAY[${names}], ` +
        `${after}, '${timeoutMs} ms'${watch.prefix === undefined ? '' : `, ${watch.prefix}`})`,
      [SQLSTATE.SNAPSHOT_TOO_OLD],
    );
    if (hasFailedWith(outcome, SQLSTATE.SNAPSHOT_TOO_OLD)) {
      const problem = `a watch could not resume at the recent revision ${after}`;
      requireThat(this.#run.isOlderThan(after, HISTORY_MIN_MS), problem);
      watch.after = undefined;
    }
    if (outcome.kind !== 'ok') return false;
    const { rows } = outcome.value;
    const revisions = [after, ...rows.map(([revision]) => Number(revision))];
    const resolved = Math.max(...revisions);
    const ordered = revisions.toSorted((a, b) => a - b);
    requireEqual(revisions, ordered, `the order of the revisions of a watch after ${after}`);
    this.#delivered = Math.max(this.#delivered, ...revisions.slice(1, -1));
    watch.after = resolved;
    const events = rows.slice(0, -1).map((row) => row.join(' '));
    const what = `the result of a watch from ${after} to ${resolved}`;
    this.#run.defer(() => requireEqual(events.sort(), eventsOf(watch, after, resolved), what));
    return events.length > 0;
  }

  /** Checks that a watch reaches the present in the healed cluster. */
  async catchUp(watch: TableWatch, client: SimClient): Promise<void> {
    // A call with a timeout of 0 returns all earlier commits, unless it reaches its size limit.
    for (let hasMore = true; hasMore;) hasMore = await this.poll(watch, client, 0);
    const { after = Infinity } = watch;
    const what = `the backlog of a watch at ${after}, after all faults have ended,`;
    this.#run.defer(() => requireEqual(eventsOf(watch, after, Infinity), [], what));
  }

  #versionAt(id: number, at: number): { ts: number | undefined; writeId: number | undefined } {
    const change = this.#swapped.changes.findLast(({ ts, row }) => ts <= at && row?.id === id);
    return { ts: change?.ts, writeId: change?.row?.write_id };
  }
}

function eventsOf({ tables, prefix }: TableWatch, after: number, upTo: number): string[] {
  const events = tables.flatMap(({ name, changes }) =>
    changes.flatMap(({ ts, old, row }) => {
      if (ts <= after || ts > upTo || (prefix !== undefined && (row ?? old)?.id !== prefix))
        return [];
      const op = old === undefined ? 'insert' : row === undefined ? 'delete' : 'update';
      return [ts, name, op, old?.write_id, row?.write_id].join(' ');
    }),
  );
  return events.sort();
}
