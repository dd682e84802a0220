/**
 * Applies a publisher's changes within the worker's current transaction, in their order. They run in windows: the keys
 * that a window needs are read first, with one request for each table, and its changes then run without waiting.
 */
import { must } from '../../../base/assert.ts';
import type { KvRow } from '../../../base/kv/kv-txn.ts';
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { CopyTarget } from '../../exec/copy/copy-from.ts';
import { evaluatingEach } from '../../exec/evaluation-wait.ts';
import { ROWS_PER_WRITE, Yielder } from '../../exec/operator.ts';
import type { RowWriter } from '../../exec/tables/table-writer.ts';
import { RowChanger } from '../../exec/triggers/row-changer.ts';
import type { DecodedChange } from './change-window.ts';
import { findByKey, insertRunEnd, prefetch, withAssigned } from './change-window.ts';
import { PrefetchedRows } from './prefetched-rows.ts';
import type { SearchPorts } from './row-search.ts';
import { RowSearch } from './row-search.ts';
import type { RowChange, SourceRelation } from './source-messages.ts';
import type { TargetTable } from './target-table.ts';
import type { Datum, Row } from '../../types/datum.ts';
import { SessionEvalContext } from '../../session/evaluation/session-eval-context.ts';
import { execPorts, lockOptions } from '../../session/run/execution.ts';
import type { SessionContext } from '../../session/state/session-context.ts';
import { asOwnerOf, defaultsOf, ReplicaStatement } from './replica-writers.ts';
import type { SubscribedTargets } from './subscribed-targets.ts';
import { threshold } from '../../../base/thresholds.ts';

/** A window shrinks if the rows that it reads exceed `WINDOW_BYTES`, because small changes may concern large rows. */
const WINDOW_ROWS_MAX = threshold('change-applier.WINDOW_ROWS_MAX', 1000, 2);
const WINDOW_ROWS_FIRST = threshold('change-applier.WINDOW_ROWS_FIRST', 16, 1);
const WINDOW_BYTES = threshold('change-applier.WINDOW_BYTES', 2 << 20, 64);

/** What a worker keeps from one transaction to the next. */
export class ApplyHints {
  windowRows = WINDOW_ROWS_FIRST.value;
  readonly scanStarts = new Map<number, Key>();
  /** The table of the latest delete whose row did not exist, for the log. */
  missingIn = '';
}

interface Resolved {
  readonly table: TableDescriptor;
  /** Set when the first change needs it. */
  target?: TargetTable;
}

/** Applies one series of row changes, between which the schema does not change. */
export class ChangeApplier {
  readonly #ctx: SessionContext;
  readonly #targets: SubscribedTargets;
  readonly #hints: ApplyHints;
  readonly #locksRows: boolean;
  readonly #format: SessionEvalContext;
  readonly #yielder: Yielder;
  readonly #resolved = new Map<SourceRelation, Resolved>();
  readonly #defaults = new Map<TargetTable, CopyTarget['defaults']>();
  readonly #searches = new Map<TargetTable, RowSearch>();
  readonly #writeCount: number;
  /** The change that is being worked on, for the error message. */
  #current: RowChange | undefined;
  /** The number of deletes whose row did not exist. */
  missingRows = 0;

  constructor(
    ctx: SessionContext,
    targets: SubscribedTargets,
    hints: ApplyHints,
    locksRows: boolean,
  ) {
    this.#ctx = ctx;
    this.#targets = targets;
    this.#hints = hints;
    this.#locksRows = locksRows;
    this.#format = new SessionEvalContext(ctx);
    this.#yielder = new Yielder(execPorts(ctx), ROWS_PER_WRITE);
    this.#writeCount = ctx.triggers.writeCount;
  }

  *apply(all: readonly RowChange[]): Steps<void> {
    try {
      const changes = yield* this.#subscribed(all);
      yield* this.#search(changes);
      for (let from = 0; from < changes.length;) {
        const window = changes.slice(from, from + this.#hints.windowRows);
        yield* this.#applyWindow(window);
        from += window.length;
      }
    } catch (error) {
      throw error instanceof SqlError && this.#current !== undefined
        ? this.#located(error, this.#current)
        : error;
    }
  }

  /** Resolves the tables, and returns the changes that they receive. */
  *#subscribed(changes: readonly RowChange[]): Steps<RowChange[]> {
    const kept: RowChange[] = [];
    for (const change of changes) {
      const { relation } = change;
      let resolved = this.#resolved.get(relation);
      if (resolved === undefined) {
        this.#resolved.set(
          relation,
          (resolved = { table: yield* this.#targets.tableOf(relation) }),
        );
      }
      if (!this.#targets.receives(resolved.table, change.commitLsn)) continue;
      resolved.target ??= yield* this.#targets.targetOf(relation, resolved.table);
      kept.push(change);
    }
    return kept;
  }

  #targetOf({ relation }: RowChange): TargetTable {
    return must(this.#resolved.get(relation)?.target);
  }

  /** Finds the rows of all changes to tables without a usable key. */
  *#search(changes: readonly RowChange[]): Steps<void> {
    const searched = changes.filter(
      (change) => change.kind !== 'insert' && !this.#targetOf(change).isKeyed,
    );
    for (let from = 0; from < searched.length; from += WINDOW_ROWS_MAX.value) {
      yield* evaluatingEach(searched.slice(from, from + WINDOW_ROWS_MAX.value), (change) => {
        const target = this.#targetOf((this.#current = change));
        const search = this.#searches.get(target) ?? new RowSearch(target, this.#searchPorts());
        this.#searches.set(target, search);
        search.want(
          target.mapping.decode(change.message, change.identityAt, this.#format).map(orNull),
        );
      });
      yield* this.#yielder.after(WINDOW_ROWS_MAX.value);
    }
    this.#current = undefined;
    for (const search of this.#searches.values()) yield* search.run();
  }

  #searchPorts(): SearchPorts {
    const yielder = new Yielder(execPorts(this.#ctx));
    return { txn: must(this.#ctx.block).txn, yielder, scanStarts: this.#hints.scanStarts };
  }

  *#applyWindow(window: readonly RowChange[]): Steps<void> {
    const ctx = this.#ctx;
    const changes: DecodedChange[] = [];
    for (const run of runsOf(window, (a, b) => a.relation === b.relation)) {
      const decoding = evaluatingEach(run, (change) =>
        changes.push(this.#decode((this.#current = change))),
      );
      yield* asOwnerOf(ctx, this.#targetOf(must(run[0])).table, decoding);
    }
    this.#current = undefined;
    const reads = new PrefetchedRows(
      must(ctx.block).txn,
      this.#locksRows ? lockOptions(ctx) : undefined,
    );
    yield* prefetch(changes, reads);
    const fitting = Math.ceil((window.length * WINDOW_BYTES.value) / (reads.bytes + 1));
    this.#hints.windowRows = Math.min(
      fitting,
      Math.max(this.#hints.windowRows, 2 * window.length),
      WINDOW_ROWS_MAX.value,
    );
    // A change that fires triggers is a statement of its own, so that its AFTER triggers run before the next change.
    for (const run of runsOf(changes, (a, b) => !a.target.hasTriggers && !b.target.hasTriggers)) {
      yield* ReplicaStatement.run(ctx, reads, (statement) => this.#write(run, statement, reads));
    }
    this.#current = undefined;
  }

  #decode(source: RowChange): DecodedChange {
    const target = this.#targetOf(source);
    const { mapping } = target;
    const { kind, message, identityAt, newAt } = source;
    const first = mapping.decode(message, identityAt, this.#format);
    const row = first.map(orNull);
    if (kind === 'insert') {
      const unsent = mapping.unsentColumn(first);
      if (unsent !== undefined) throw unsentValue(unsent);
      let defaults = this.#defaults.get(target);
      if (defaults === undefined) {
        this.#defaults.set(
          target,
          (defaults = defaultsOf(this.#ctx, target.table, mapping.ordinals)),
        );
      }
      for (const { ordinal, evaluate } of defaults) row[ordinal] = evaluate();
      return { source, target, row, assigned: undefined, lookups: [], found: undefined };
    }
    if (mapping.identity.length === 0 && mapping.ordinals.length > 0) throw noIdentity();
    const isSame = newAt === identityAt;
    const assigned =
      kind === 'delete' ? undefined : isSame ? first : mapping.decode(message, newAt, this.#format);
    const lookups = target.isKeyed
      ? target.leavesFor(row).map((leaf) => ({ leaf, key: leaf.keyOf(row) }))
      : [];
    return { source, target, row, assigned, lookups, found: this.#searches.get(target)?.take(row) };
  }

  *#write(
    changes: readonly DecodedChange[],
    statement: ReplicaStatement,
    reads: PrefetchedRows,
  ): Steps<void> {
    for (let from = 0; from < changes.length;) {
      const change = must(changes[from]);
      const { target } = change;
      const end = Math.max(insertRunEnd(changes, from), from + 1);
      this.#current = change.source;
      const writer = yield* statement.writerOf(target, target.mapping.ordinals);
      const writing =
        change.source.kind === 'insert'
          ? this.#insert(changes.slice(from, end), writer)
          : this.#change(change, writer, reads);
      yield* asOwnerOf(this.#ctx, target.table, writing);
      if (target.tree === undefined)
        must(this.#ctx.block).changes.add(target.table.id, change.source.kind, end - from);
      if (this.#yielder.isDue(end - from)) yield* this.#yielder.yieldNow();
      from = end;
    }
    // A check at the end of the statement names its own row.
    if (changes.length > 1) this.#current = undefined;
  }

  *#insert(changes: readonly DecodedChange[], writer: RowWriter): Steps<void> {
    const rows: Row[] = [];
    const sources: RowChange[] = [];
    for (const { row, source } of changes) {
      this.#current = source;
      const approved = writer.approver === undefined ? row : yield* writer.approver.insert(row);
      if (approved === undefined) continue;
      rows.push(writer.completed(approved));
      sources.push(source);
    }
    if (rows.length === 0) return;
    try {
      yield* writer.insert(rows, false);
    } catch (error) {
      this.#current = sources[writer.failedRow];
      throw error;
    }
    const search = this.#searches.get(must(changes[0]).target);
    if (search !== undefined)
      rows.forEach((row, i) => search.noteWritten(row, writer.writtenKey(row, i)));
  }

  *#change(change: DecodedChange, writer: RowWriter, reads: PrefetchedRows): Steps<void> {
    const { target, assigned } = change;
    const stored = yield* target.isKeyed
      ? findByKey(change, reads)
      : this.#findBySearch(change, writer, reads);
    if (stored === undefined) {
      if (assigned !== undefined) throw missingRow();
      this.missingRows++;
      this.#hints.missingIn = `${target.table.schema}.${target.table.name}`;
      return;
    }
    const read = { key: stored.key, row: writer.rowOf(stored) };
    const changer =
      writer.approver && new RowChanger(writer, must(this.#ctx.block).txn, this.#ctx.triggers);
    if (assigned === undefined) {
      if (changer === undefined || (yield* changer.mayRemove(read)))
        yield* wait(writer.remove(read.key, read.row));
      return;
    }
    const given = withAssigned(read.row, assigned);
    const after =
      changer === undefined ? writer.completed(given) : yield* changer.updated(read, given);
    if (after === undefined) return;
    yield* writer.update(read.key, read.row, after);
    this.#searches.get(target)?.noteWritten(after, writer.writtenKey(after, 0));
  }

  *#findBySearch(
    { target, row, found }: DecodedChange,
    writer: RowWriter,
    reads: PrefetchedRows,
  ): Steps<KvRow | undefined> {
    let search = must(this.#searches.get(target));
    const haveTriggersWritten = this.#ctx.triggers.writeCount !== this.#writeCount;
    // Only a trigger can have changed a row that the search has found, or added one that it has not.
    let maySearchAgain = haveTriggersWritten || target.hasTriggers;
    for (let key = found ?? search.take(row); ; key = search.take(row)) {
      if (key !== undefined) {
        const value = yield* wait(reads.get(key, writer.codecAt(key).fence));
        if (value === undefined) continue;
        if (
          !haveTriggersWritten ||
          search.identityOf(writer.rowOf({ key, value })) === search.identityOf(row)
        ) {
          return { key, value };
        }
      } else if (maySearchAgain) {
        maySearchAgain = false;
        search = new RowSearch(target, this.#searchPorts());
        search.want(row);
        yield* search.run();
      } else return undefined;
    }
  }

  #located(error: SqlError, change: RowChange): SqlError {
    const { table, mapping } = this.#targetOf(change);
    const row = mapping.describe(change, this.#format);
    const place = `${change.kind.toUpperCase()} of row ${row} in table "${table.schema}.${table.name}"`;
    return error.with({
      message: `${place}: ${error.message}`,
      schema: table.schema,
      table: table.name,
    });
  }
}

/** Splits the items into runs in which each item belongs with the one before it. */
export function runsOf<T>(items: readonly T[], belong: (a: T, b: T) => boolean): T[][] {
  const runs: T[][] = [];
  for (const item of items) {
    const run = runs.at(-1);
    if (run !== undefined && belong(run.at(-1) as T, item)) run.push(item);
    else runs.push([item]);
  }
  return runs;
}

function orNull(value: Datum | undefined): Datum {
  return value ?? null;
}

function missingRow(): SqlError {
  return new SqlError(SQLSTATE.NO_DATA_FOUND, 'the row does not exist', {
    hint: 'Insert the row as it was on the publisher before the update.',
  });
}

function noIdentity(): SqlError {
  return new SqlError(
    SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
    'the publisher did not send a replica identity',
  );
}

function unsentValue(column: string): SqlError {
  return new SqlError(
    SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
    `the publisher did not send the value of column "${column}"`,
    {
      detail: 'An update moved the row into a row filter, and left this large value unchanged.',
      hint: 'Copy the row yourself. REPLICA IDENTITY FULL on the publisher prevents this error.',
    },
  );
}
