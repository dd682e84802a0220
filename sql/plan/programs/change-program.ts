/**
 * The row program of an INSERT, upsert, UPDATE or DELETE at its gateway. It computes the arguments of an execution,
 * and runs the change (sql/programs/row-change.ts) in the session's transaction. The arguments are computed only once,
 * because a new row may take numbers from sequences. The change can then be tried at the leader first.
 */
import { must } from '../../../base/assert.ts';
import type { KvRow, TableFence, UpcomingLock } from '../../../base/kv/kv-txn.ts';
import { lazy } from '../../../base/lazy.ts';
import type { MaybePromise } from '../../../base/maybe-promise.ts';
import { type Steps } from '../../../base/steps.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import { mayWait, someScalar } from '../../algebra/walk.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { compileScalar } from '../../compile/compile-scalar.ts';
import { mayOffload } from '../../compile/costly-calls.ts';
import { NO_ROW, type Compiled } from '../../compile/frame.ts';
import { checksOf } from '../../compile/table-checks.ts';
import type { RowShapes } from '../../exec/constraints/constraint-details.ts';
import type { ForeignKeyLink } from '../../exec/constraints/foreign-key-link.ts';
import { cachedLinksFrom } from '../../exec/constraints/referential-links.ts';
import { Suspended, evaluatedNow } from '../../exec/evaluation-wait.ts';
import { uniqueKeysOf } from '../../exec/tables/row-entries.ts';
import type { RowTriggerHost } from '../../exec/triggers/trigger-host.ts';
import { ChangeEncoder } from '../../programs/change-codec.ts';
import {
  type ChangeSession,
  CompiledChange,
  type ChangeArguments,
  type RowChange,
} from '../../programs/row-change.ts';
import { BY_SLOT, SlotExpressions } from '../../programs/slot-expressions.ts';
import type { Row } from '../../types/datum.ts';
import { rowOfValues } from '../changes/insert-rows.ts';
import { referentialWork, writerFor } from '../changes/change-writing.ts';
import { txnOf, type Frame } from '../frame.ts';
import { RowLookup, bySlot } from './row-lookup.ts';
import type { RowSource } from './row-source.ts';
import type { Key } from '../../../base/span.ts';
import { commutes } from './commuting-updates.ts';

export interface ChangeInputs {
  readonly source: RowSource;
  /** For an INSERT: the value of each column, over the source's outputs, which have these ids. */
  readonly values:
    | { readonly ids: readonly ColumnId[]; readonly of: readonly (Scalar | undefined)[] }
    | undefined;
  readonly shapes: RowShapes | undefined;
  /** True if the change fires triggers under some `session_replication_role`. */
  readonly hasTriggers: boolean;
  /** Set for a query that changes a row. If it finds none to change, the operators run it and report why. */
  readonly isQuery?: boolean;
}

const NO_LINKS: readonly ForeignKeyLink[] = [];

export function commandTagPrefix(kind: RowChange['kind'] | 'merge'): string {
  return kind === 'insert' || kind === 'upsert' ? 'INSERT 0' : kind.toUpperCase();
}

/** A volatile function such as `setseed` could keep a number that it gets as an argument. */
function mayKeepNumber(part: Scalar): boolean {
  return part.kind === 'call' && part.fn.volatility === 'volatile' && part.args.some(mayWait);
}

export class ChangeProgram {
  readonly kind = 'change';
  readonly table: TableFence;
  readonly compiled: CompiledChange;
  readonly encoder = lazy(() => new ChangeEncoder(this.compiled));
  readonly usesSequences: boolean;
  /** True for a plain INSERT whose sequence numbers go nowhere but into its row and its `RETURNING` list. */
  readonly onlyStoresNumbers: boolean;
  /** A program with triggers runs only at a leader or in a routine. It may give up, and the operators then run. */
  readonly hasTriggers: boolean;
  readonly isQuery: boolean;
  /** True if the program makes one lock request, before anything else. An upsert may need a second one. */
  readonly locksOnce: boolean;
  /** True if the program updates a row in a way that commutes (TXN-42), and uses no other key (TXN-34). */
  readonly isDeferrable: boolean;
  readonly #lookup: RowLookup | undefined;
  readonly #preconditions: SlotExpressions;
  readonly #listed: SlotExpressions;
  readonly #values: readonly (Compiled | undefined)[];
  readonly #rowOf: (listed: Row, frame: Frame) => Row;
  readonly #shapes: RowShapes | undefined;
  readonly #needsLinks: boolean;
  /** True if computing a new row may throw an `EvaluationWait`. */
  readonly #mayWait: boolean;
  readonly #tags: readonly [string, string];

  constructor(table: TableDescriptor, change: RowChange, inputs: ChangeInputs) {
    const { source, values, shapes, hasTriggers, isQuery = false } = inputs;
    const compiled = new CompiledChange(table, change, shapes);
    const slots = new Map(values?.ids.map((id, slot) => [id, slot]));
    const word = isQuery ? 'SELECT' : commandTagPrefix(change.kind);
    this.table = compiled.codec.fence;
    this.compiled = compiled;
    const computed = [...source.outputs, ...(values?.of ?? [])];
    this.usesSequences = computed.some((v) => v && mayWait(v));
    this.onlyStoresNumbers =
      change.kind === 'insert' && !computed.some((v) => v && someScalar(v, mayKeepNumber));
    this.#mayWait = this.usesSequences || mayOffload(source.outputs);
    this.hasTriggers = hasTriggers;
    this.isQuery = isQuery;
    this.locksOnce = change.kind !== 'upsert' || !table.indexes.some(({ isUnique }) => isUnique);
    this.#lookup = source.lookup && new RowLookup(source, compiled.needed);
    this.#preconditions = new SlotExpressions(source.lookup ? [] : source.preconditions);
    this.#listed = new SlotExpressions(source.outputs);
    this.#values = values?.of.map((v) => v && compileScalar(bySlot(v, slots), BY_SLOT)) ?? [];
    this.#rowOf = rowOfValues.bind(undefined, this.#values);
    this.#shapes = shapes;
    this.#needsLinks = values ? table.foreignKeys.length > 0 : compiled.assignedLinks.length > 0;
    this.#tags = [`${word} 0`, `${word} 1`];
    this.isDeferrable =
      change.set.length > 0 &&
      change.set.every((each) => commutes(each, table.columns.length)) &&
      change.returning.length === 0 &&
      compiled.assignedIndexes.length === 0 &&
      table.hasPrimaryKey &&
      this.locksOnce &&
      !(this.#needsLinks || hasTriggers || change.readsRevision);
  }

  tag(count: number): string {
    return this.#tags[count === 0 ? 0 : 1];
  }

  /** Returns the foreign keys to check, or undefined if a referenced table is not cached. The operators then load it. */
  linksIn({ execution }: Frame): readonly ForeignKeyLink[] | undefined {
    return this.#needsLinks ? cachedLinksFrom(this.compiled.table, execution.related) : NO_LINKS;
  }

  /**
   * Computes the arguments of an execution. Returns undefined if it cannot change a row. If that may have to wait, as
   * in a program that `usesSequences`, it evaluates nothing before the steps are run.
   */
  bind(
    frame: Frame,
    links: readonly ForeignKeyLink[],
    triggers?: RowTriggerHost,
  ): ChangeArguments | undefined | Suspended<ChangeArguments | undefined> {
    if (this.#lookup !== undefined) {
      const key = this.#lookup.keyOf(frame);
      return key === undefined ? undefined : this.#argumentsOf(frame, links, triggers, key);
    }
    if (this.#mayWait) return new Suspended(this.#bindNewRow(frame, links, triggers));
    if (!this.#hasRow(frame)) return undefined;
    const row = this.#rowOf(this.#listed.evaluate(NO_ROW, frame), frame);
    return this.#argumentsOf(frame, links, triggers, undefined, row);
  }

  #hasRow(frame: Frame): boolean {
    return this.#preconditions.isEmpty || this.#preconditions.test(NO_ROW, frame);
  }

  *#bindNewRow(
    frame: Frame,
    links: readonly ForeignKeyLink[],
    triggers: RowTriggerHost | undefined,
  ): Steps<ChangeArguments | undefined> {
    let row = this.#newRow(frame, frame.execution.isOneOfMany ? undefined : 1);
    if (row instanceof Suspended) row = yield* row.steps;
    return row && this.#argumentsOf(frame, links, triggers, undefined, row);
  }

  #argumentsOf(
    frame: Frame,
    links: readonly ForeignKeyLink[],
    triggers: RowTriggerHost | undefined,
    key: Key | undefined,
    given?: Row,
  ): ChangeArguments {
    const { lock, related } = frame.execution;
    return {
      frame,
      key,
      row: given && this.compiled.checked(given, 'insert', frame),
      links,
      lock,
      triggers,
      countScans: related.countScans,
      write: this.compiled.write,
      isRefused: false,
    };
  }

  #newRow(frame: Frame, rowsAhead: number | undefined): Row | Suspended<Row> | undefined {
    if (!this.#hasRow(frame)) return undefined;
    const listed = evaluatedNow(this.#listed.evaluate, NO_ROW, frame, rowsAhead);
    if (!(listed instanceof Suspended)) return evaluatedNow(this.#rowOf, listed, frame, rowsAhead);
    return new Suspended(this.#newRowAfter(listed.steps, frame, rowsAhead));
  }

  *#newRowAfter(listing: Steps<Row>, frame: Frame, rowsAhead: number | undefined): Steps<Row> {
    const row = evaluatedNow(this.#rowOf, yield* listing, frame, rowsAhead);
    return row instanceof Suspended ? yield* row.steps : row;
  }

  /** Runs the change in the frame's transaction. Returns its RETURNING row, or undefined if it changed no row. */
  runIn(frame: Frame, args: ChangeArguments): MaybePromise<Row | undefined> {
    const session = new FrameSession(this.compiled, this.#lookup, frame);
    return this.compiled.run(txnOf(frame), args, session);
  }

  /** Computes the row of a plain INSERT, and passes it to `Execution.hold`. Returns the number of rows. */
  *buffer(frame: Frame): Steps<number> {
    const { table, codec } = this.compiled;
    let row = this.#newRow(frame, undefined);
    if (row instanceof Suspended) row = yield* row.steps;
    if (row === undefined) return 0;
    const rules = { checks: checksOf(table), shapes: this.#shapes };
    const { hold, related } = frame.execution;
    must(hold)(writerFor(table, rules, frame, undefined), [codec.withGenerated(row)]);
    related.countChanges(table.id, 'insert', 1);
    return 1;
  }

  /** Returns the first lock request, without any effect. Undefined if that request is unknown or not the only one. */
  upcomingLock(frame: Frame): UpcomingLock | undefined {
    if (this.#lookup !== undefined) return this.#lookup.upcomingLock(frame);
    if (this.usesSequences || !this.locksOnce || !this.#preconditions.test(NO_ROW, frame))
      return undefined;
    const { codec } = this.compiled;
    const listed = this.#listed.evaluate(NO_ROW, frame);
    // A hidden row id is in no unique key. Drawing one here would enter it in the replay log of the running statement.
    const row = this.#values.map((value) => (value === undefined ? 0n : value(listed, frame)));
    const keys = uniqueKeysOf(codec, codec.withGenerated(row));
    return { keys, table: this.compiled.fence, strength: 'update' };
  }
}

/** Serves a change from the transaction of a frame, as the operators would. */
class FrameSession implements ChangeSession {
  readonly #compiled: CompiledChange;
  readonly #lookup: RowLookup | undefined;
  readonly #frame: Frame;

  constructor(compiled: CompiledChange, lookup: RowLookup | undefined, frame: Frame) {
    this.#compiled = compiled;
    this.#lookup = lookup;
    this.#frame = frame;
  }

  lockRow(key: Key): ReturnType<ChangeSession['lockRow']> {
    const { conditions, change } = this.#compiled;
    const matches =
      conditions.isEmpty || change.readsRevision ? undefined : this.#matches.bind(this);
    return must(this.#lookup).lockRow(key, this.#frame, matches);
  }

  #matches(row: KvRow): boolean {
    const { conditions, codec } = this.#compiled;
    return conditions.test(codec.readRow(row), this.#frame);
  }

  get locksNewKeys(): boolean {
    const { change, codec } = this.#compiled;
    return (
      change.kind !== 'insert' ||
      !this.#frame.execution.isOneOfMany ||
      txnOf(this.#frame).mayCatchErrors() ||
      // The automatic rebuild of a vector index is a schema change, which must not abort a long load.
      codec.indexes.some(({ lists }) => lists !== undefined)
    );
  }

  countRow(): void {
    const { tally, related } = this.#frame.execution;
    related.countReads(this.#compiled.table.id, 'fetch', 1);
    if (tally !== undefined) tally.rows++;
  }

  isDeferred({ key }: ForeignKeyLink): boolean {
    return this.#frame.execution.related.deferred.isDeferred(key);
  }

  *checkReferences(row: Row, before: Row | undefined): Steps<void> {
    const { table, codec } = this.#compiled;
    const work = referentialWork(this.#frame);
    const key = codec.primaryKey(row);
    for (const check of (yield* work.constraintsOf(table)).outgoing) {
      if (before === undefined) check.inserted(row, key);
      else check.updated(before, row, { after: key, wasWritten: false });
    }
    yield* work.finish();
  }
}
