/**
 * The row program of an INSERT, upsert, UPDATE or DELETE, and its interpreter. The same interpreter runs in a session's
 * transaction and at a leader. It takes the locks, makes the reads and raises the errors that the operators would.
 *
 * A run has three steps. `decide` locks and reads the row. Pure functions turn the row into its effects
 * (row-effects.ts). `run` checks and writes them. A caller that only needs to know what a program would do, or did,
 * calls the first two. The common cases are plain function calls, which create a promise only when they have to wait.
 */
import { must } from '../../base/assert.ts';
import type { FencedKey, KvRow, LockedRow, LockOptions, TableFence } from '../../base/kv/kv-txn.ts';
import type { LockStrength } from '../../base/kv/lock-strength.ts';
import type { RowTxn } from '../../base/kv/row-programs.ts';
import { thenMaybe, type MaybePromise } from '../../base/maybe-promise.ts';
import { appended } from '../../base/short-list.ts';
import type { Key } from '../../base/span.ts';
import { run, wait, type Steps } from '../../base/steps.ts';
import type { Assignment } from '../algebra/change.ts';
import type { Scalar } from '../algebra/scalar.ts';
import type { TableDescriptor } from '../catalog/descriptors.ts';
import type { TriggerDescriptor } from '../catalog/routines/routines.ts';
import { isCheckedAfterwards } from '../catalog/tables/exclusion.ts';
import { NO_ROW, type ScalarFrame } from '../compile/frame.ts';
import { checksOf, type TableCheck } from '../compile/table-checks.ts';
import type { RowShapes } from '../exec/constraints/constraint-details.ts';
import type { ForeignKeyLink } from '../exec/constraints/foreign-key-link.ts';
import { revisionOf } from '../exec/operators/revision-operator.ts';
import {
  applyWrites,
  checkRow,
  compiledChecks,
  conflictAmong,
  deleteWrites,
  duplicateKey,
  firstUsed,
  indexOfKey,
  insertWrites,
  uniqueKeysOf,
  updateWrites,
} from '../exec/tables/row-entries.ts';
import {
  codecOf,
  ordinalOf,
  type IndexCodec,
  type TableCodec,
} from '../exec/tables/table-codec.ts';
import { fireInOrder } from '../exec/triggers/row-triggers.ts';
import type { RowTriggerHost } from '../exec/triggers/trigger-host.ts';
import type { Datum, Row } from '../types/datum.ts';
import { isIdentical } from '../types/identity.ts';
import { arePresent, fitsOneRequest, writeUnlessUsed, type RowEffects } from './row-effects.ts';
import { SlotExpressions } from './slot-expressions.ts';
import { referencedRow, unusedKey } from '../exec/constraints/presumed-constraints.ts';
import type { RowWrite } from '../exec/scan-tally.ts';
import { contentUsesOf } from '../algebra/content-uses.ts';
import {
  keepsLongValue,
  mayRepeatLargeValue,
  neededByDelete,
  neededByUpdate,
  writeKeepingValues,
} from '../exec/tables/needed-values.ts';
import { NeedsLargeValues } from '../types/unfetched-value.ts';
import { type CounterLimits, counterLimitsOf } from './increments.ts';

/**
 * A change of at most one row of a table, as data. The column ids in its expressions are slots: the table's columns,
 * then `row_revision`, and for an upsert the columns of the proposed row.
 */
export interface RowChange {
  readonly kind: 'insert' | 'upsert' | 'update' | 'delete';
  /** The lock on the stored row. An update that changes no key does not wait for FOR KEY SHARE. */
  readonly strength: LockStrength;
  /** For an upsert, the ids of the indexes whose conflicts it handles. Undefined means all unique indexes. */
  readonly arbiters: readonly number[] | undefined;
  /** The conditions that the stored row must meet. */
  readonly conditions: readonly Scalar[];
  /** The new values. None is in the primary key or referenced by a foreign key. DO NOTHING has none. */
  readonly set: readonly Pick<Assignment, 'ordinal' | 'expr'>[];
  readonly readsRevision: boolean;
  /**
   * The BEFORE triggers of an update, by their positions in the table's descriptor. That names each routine's version.
   */
  readonly triggers: readonly number[];
  readonly returning: readonly Scalar[];
}

/** The inputs of one execution. */
export interface ChangeArguments {
  readonly frame: ScalarFrame;
  /** The row to update or delete. */
  readonly key: Key | undefined;
  /** The row to insert, which has passed `checked`. */
  readonly row: Row | undefined;
  /** The table's foreign keys, or none if the change need not check them. */
  readonly links: readonly ForeignKeyLink[];
  readonly lock: LockOptions;
  readonly triggers: RowTriggerHost | undefined;
  readonly countScans: (table: TableDescriptor, indexOid: number, scans: number) => void;
  /** What the change does to its row, for the statistics. Each run of an upsert sets it. */
  write: RowWrite;
  /** Set if a trigger has skipped the row, or has changed a column that the program cannot maintain. */
  isRefused?: boolean;
}

/** A referenced key, with the OID of its index. */
type Reference = FencedKey & { readonly indexOid: number; readonly link: ForeignKeyLink };

export interface Decision extends RowEffects {
  /** The row that RETURNING sees. It begins with the columns of the written or deleted row. */
  readonly row: Row;
  /** The stored row, unless the change is an insertion. */
  readonly before: Row | undefined;
  readonly present: readonly Reference[];
  /** False if the row violates a foreign key whatever the referenced table contains. */
  readonly mayBeValid: boolean;
}

/** What only a session's transaction can do. Without it, a program that would need to gives up. */
export interface ChangeSession {
  /** False for one of many inserts, which only reads its keys, as a bulk insert does. */
  readonly locksNewKeys: boolean;
  /** Locks the row to update or delete. */
  lockRow(key: Key): MaybePromise<LockedRow | undefined>;
  /** Counts the row that `lockRow` has found. */
  countRow(): void;
  /** Returns whether the foreign key is deferred now, which SET CONSTRAINTS can change. */
  isDeferred(link: ForeignKeyLink): boolean;
  /** Checks the row's foreign keys again, and reports a violation or defers it. */
  checkReferences(row: Row, before: Row | undefined): Steps<void>;
}

/** A stored row that a change is applied to. Its expressions are evaluated on `seen`. */
interface FoundRow {
  readonly key: Key;
  readonly before: Row;
  readonly seen: Row;
  readonly revision: Datum;
  readonly args: ChangeArguments;
  readonly isInSession: boolean;
}

type References = Pick<Decision, 'present' | 'mayBeValid'>;
type Presumptions = NonNullable<RowTxn['presumptions']>;

const NONE: readonly never[] = [];
const NO_REFERENCES: References = { present: NONE, mayBeValid: true };

export class CompiledChange {
  readonly change: RowChange;
  readonly table: TableDescriptor;
  readonly codec: TableCodec;
  /** The columns of the stored row whose large values every run needs, and the fence that fetches them. */
  readonly needed: readonly number[];
  readonly fence: TableFence;
  /** The initial value of `ChangeArguments.write`. */
  readonly write: RowWrite;
  /** The indexes and the foreign keys, by position, that have an assigned column. */
  readonly assignedIndexes: readonly IndexCodec[];
  readonly assignedLinks: readonly number[];
  readonly conditions: SlotExpressions;
  readonly returning: SlotExpressions;
  readonly triggers: readonly TriggerDescriptor[];
  readonly #set: SlotExpressions;
  #counterLimits: CounterLimits | undefined | null = null;
  readonly #assignedOrdinals: readonly number[];
  readonly #arbiters: ReadonlySet<number> | undefined;
  readonly #checks: readonly TableCheck[];
  readonly #shapes: RowShapes | undefined;
  /** The columns that a trigger must not change, because the program was not planned to check their constraints. */
  readonly #fixed: readonly number[];
  /** The other unassigned columns of indexes. Only in a session may a trigger change them, and so write further keys. */
  readonly #indexed: readonly number[];
  readonly #isAssignedLink = (_: ForeignKeyLink, position: number): boolean =>
    this.assignedLinks.includes(position);

  /** `shapes` determine which values an error shows. */
  constructor(table: TableDescriptor, change: RowChange, shapes?: RowShapes) {
    const codec = codecOf(table);
    const assigned = change.set.map(({ ordinal }) => ordinal);
    const isAssigned = (ordinal: number): boolean => assigned.includes(ordinal);
    const ofLinks = table.foreignKeys.map((key) => key.columnIds.map((id) => ordinalOf(table, id)));
    const ofConstraints = codec.indexes.flatMap(({ index, ordinals }) =>
      index.isUnique || isCheckedAfterwards(index) ? ordinals : [],
    );
    this.change = change;
    this.table = table;
    this.codec = codec;
    this.needed = neededBy(table, change);
    this.fence = codec.fenceFor(this.needed);
    this.write = change.kind === 'upsert' ? 'insert' : change.kind;
    this.assignedIndexes = codec.indexes.filter(({ ordinals }) => ordinals.some(isAssigned));
    this.assignedLinks = ofLinks.flatMap((ordinals, i) => (ordinals.some(isAssigned) ? i : []));
    this.conditions = new SlotExpressions(change.conditions);
    this.returning = new SlotExpressions(change.returning);
    this.#set = new SlotExpressions(change.set.map(({ expr }) => expr));
    this.#assignedOrdinals = assigned;
    this.#arbiters = change.arbiters && new Set(change.arbiters);
    this.#checks = change.kind === 'delete' ? NONE : checksOf(table);
    this.#shapes = shapes;
    this.triggers = change.triggers.map((position) => must(table.triggers?.[position]));
    this.#fixed = [...codec.primaryOrdinals, ...ofConstraints, ...ofLinks.flat()].filter(
      (ordinal) => !isAssigned(ordinal),
    );
    this.#indexed = codec.indexes
      .flatMap(({ ordinals }) => ordinals)
      .filter((ordinal) => !isAssigned(ordinal) && !this.#fixed.includes(ordinal));
  }

  /**
   * Changes the row, and returns the RETURNING row, which is empty without that clause. Returns undefined if no row
   * qualifies. Without `session`, it also does so if it gives up, and the caller must then discard the writes.
   */
  run(txn: RowTxn, args: ChangeArguments, session?: ChangeSession): MaybePromise<Row | undefined> {
    const decision = this.decide(txn, args, session);
    return decision instanceof Promise
      ? decision.then(this.#write.bind(this, txn, args, session))
      : this.#write(txn, args, session, decision);
  }

  #write(
    txn: RowTxn,
    args: ChangeArguments,
    session: ChangeSession | undefined,
    decision: Decision | undefined,
  ): MaybePromise<Row | undefined> {
    if (decision === undefined || (session === undefined && !fitsOneRequest(decision)))
      return undefined;
    const { fence, keyFence } = this.codec;
    const writing =
      decision.unused.length === 0 ||
      (txn.presumptions && this.#presumesUnused(txn.presumptions, decision, args))
        ? (applyWrites(txn, decision.writes, fence) as MaybePromise<undefined>)
        : writeUnlessUsed(
            txn,
            keyFence,
            decision,
            session?.locksNewKeys === false ? undefined : args.lock,
          );
    return writing instanceof Promise
      ? writing.then(this.#written.bind(this, txn, args, session, decision))
      : this.#written(txn, args, session, decision, writing);
  }

  /** `used` is the duplicate key that has prevented the writes, if any. */
  #written(
    txn: RowTxn,
    args: ChangeArguments,
    session: ChangeSession | undefined,
    decision: Decision,
    used: Key | undefined,
  ): MaybePromise<Row | undefined> {
    const { row } = decision;
    if (used !== undefined) throw duplicateKey(this.codec, used, row, args.frame.ctx);
    const result = this.returning.isEmpty ? NO_ROW : this.returning.valuesOf(row, args.frame);
    if (decision.mayBeValid && decision.present.length === 0) return result;
    return result instanceof Promise
      ? result.then(checkReferences.bind(undefined, txn, args, session, decision))
      : checkReferences(txn, args, session, decision, result);
  }

  #presumesUnused(
    presumptions: Presumptions,
    { unused, row }: Decision,
    args: ChangeArguments,
  ): boolean {
    const options = { format: args.frame.ctx, lock: args.lock };
    return presumptions.tryAdd(unused.map((key) => unusedKey(this.codec, key, row, options)));
  }

  /** Locks and reads what the change depends on, and writes nothing. */
  decide(
    txn: RowTxn,
    args: ChangeArguments,
    session?: ChangeSession,
  ): MaybePromise<Decision | undefined> {
    const { row } = args;
    if (row !== undefined) {
      const unique = uniqueKeysOf(this.codec, row);
      return this.change.kind === 'insert'
        ? this.inserted(row, unique, args, this.table.hasPrimaryKey ? unique[0] : undefined)
        : run(this.#decideUpsert(txn, row, unique, args));
    }
    const key = must(args.key);
    const locked = session === undefined ? this.#lockRow(txn, key, args) : session.lockRow(key);
    return locked instanceof Promise
      ? locked.then(this.#decideLocked.bind(this, txn, args, session))
      : this.#decideLocked(txn, args, session, locked);
  }

  *#decideUpsert(
    txn: RowTxn,
    row: Row,
    unique: readonly Key[],
    args: ChangeArguments,
  ): Steps<Decision | undefined> {
    const { codec, change } = this;
    const { lock } = args;
    // Only the arbiters decide what an upsert does. Its other keys can be presumed to be unused.
    const arbiters = txn.presumptions && this.#arbiters;
    const keys = arbiters ? unique.filter((k) => arbiters.has(indexOfKey(codec, k).id)) : unique;
    if (keys.length > 0 && args.links.length > 0 && txn.presumptions === undefined)
      txn.prefetch(() => referencesOf(args.links, undefined, row, args).present);
    const options = {
      strength: lock.strength,
      wait: lock.wait,
      timeoutMs: lock.timeoutMs,
      isUpsert: true,
      isImplicit: lock.isImplicit,
    };
    const locked = keys.length === 0 ? NONE : yield* wait(txn.lock(keys, this.fence, options));
    const values = locked.map((each) => each.value);
    const conflict = conflictAmong(codec, keys, values, this.#arbiters);
    args.write = conflict === undefined ? 'insert' : 'update';
    if (conflict === undefined) {
      const used = firstUsed(keys, values);
      if (used !== undefined) throw duplicateKey(codec, used, row, args.frame.ctx);
      const others = keys === unique ? NONE : unique.filter((each) => !keys.includes(each));
      return this.inserted(row, others, args);
    }
    if (change.set.length === 0) return undefined;
    const stored = conflict.value ? conflict : yield* wait(this.#lockRow(txn, conflict.key, args));
    return yield* wait(this.#decideLocked(txn, args, undefined, stored));
  }

  #lockRow(txn: RowTxn, key: Key, args: ChangeArguments): MaybePromise<LockedRow | undefined> {
    const locking = txn.lock([key], this.fence, this.#lockOptions(args));
    return locking instanceof Promise ? locking.then((rows) => rows[0]) : locking[0];
  }

  #lockOptions({ lock }: ChangeArguments): LockOptions {
    const { timeoutMs, isImplicit } = lock;
    return { strength: this.change.strength, wait: lock.wait, timeoutMs, isImplicit };
  }

  #decideLocked(
    txn: RowTxn,
    args: ChangeArguments,
    session: ChangeSession | undefined,
    locked: Pick<LockedRow, 'key' | 'value'> | undefined,
  ): MaybePromise<Decision | undefined> {
    if (locked?.value === undefined) return undefined;
    session?.countRow();
    const stored = locked as KvRow;
    const isInSession = session !== undefined;
    if (this.change.readsRevision) return run(this.#decideReading(txn, stored, args, isInSession));
    let first: MaybePromise<Decision | undefined>;
    try {
      first = this.changed(stored, null, args, isInSession);
    } catch (error) {
      if (!(error instanceof NeedsLargeValues)) throw error;
      return run(this.#decideReading(txn, stored, args, isInSession, error));
    }
    if (first === undefined) return undefined;
    if (!(first instanceof Promise) && !mayRepeatLargeValue(first.writes[0]?.value)) return first;
    return run(this.#decideReading(txn, stored, args, isInSession, first));
  }

  /**
   * Decides about a locked row whose revision or large values may have to be read. `first` is the outcome of `changed`,
   * if the caller has already tried it.
   */
  *#decideReading(
    txn: RowTxn,
    { key, value }: KvRow,
    args: ChangeArguments,
    isInSession: boolean,
    first?: Decision | Promise<Decision | undefined> | NeedsLargeValues,
  ): Steps<Decision | undefined> {
    const { codec, change } = this;
    const revision = change.readsRevision
      ? revisionOf((yield* wait(txn.getVersions([key], codec.keyFence)))[0])
      : null;
    for (let { needed } = this, tried = first; ; tried = undefined) {
      try {
        if (tried instanceof NeedsLargeValues) throw tried;
        const decision = yield* wait(
          tried ?? this.changed({ key, value }, revision, args, isInSession),
        );
        if (decision === undefined || !mayRepeatLargeValue(decision.writes[0]?.value))
          return decision;
        const update = { key, before: must(decision.before), after: decision.row };
        if (!isInSession && !keepsLongValue(update, needed)) return decision;
        const kept = yield* writeKeepingValues(this.#rereading(txn, args), codec, update);
        return { ...decision, writes: decision.writes.with(0, kept) };
      } catch (error) {
        if (!(error instanceof NeedsLargeValues)) throw error;
        const missing = error.references.map(({ columnId }) => ordinalOf(this.table, columnId));
        if (missing.every((ordinal) => needed.includes(ordinal))) throw error;
        needed = [...needed, ...missing];
        value = must(
          (yield* wait(this.#rereading(txn, args).getMany([key], codec.fenceFor(needed))))[0],
        );
      }
    }
  }

  /** Reads the locked row again. At a leader, a plain read would also wait for locks that the change can pass. */
  #rereading(txn: RowTxn, args: ChangeArguments): Pick<RowTxn, 'getMany'> {
    const options = this.#lockOptions(args);
    return {
      getMany: (keys, table) =>
        thenMaybe(txn.lock(keys, table, options), (rows) => rows.map(({ value }) => value)),
    };
  }

  /** Completes a row with its generated columns, and checks its constraints. */
  checked(given: Row, command: keyof RowShapes, frame: ScalarFrame, before?: Row): Row {
    const row = this.codec.withGenerated(given, before);
    const checks = this.#checks.length === 0 ? NONE : compiledChecks(this.#checks, frame);
    checkRow(this.table, row, checks, frame.ctx, this.#shapes?.[command], before);
    return row;
  }

  /** `key` is the row's primary key, if the caller has it. */
  inserted(row: Row, unused: readonly Key[], args: ChangeArguments, key?: Key): Decision {
    const { present, mayBeValid } =
      args.links.length === 0 ? NO_REFERENCES : referencesOf(args.links, undefined, row, args);
    const writes = insertWrites(this.codec, row, key);
    return { row, before: undefined, unused, writes, present, mayBeValid };
  }

  /** Computes what the change does to a stored row. Only offloaded calls and triggers can make it wait. Throws
   * `NeedsLargeValues` if anything uses a value that `fence` does not fetch. */
  changed(
    stored: KvRow,
    revision: Datum,
    args: ChangeArguments,
    isInSession = false,
  ): MaybePromise<Decision | undefined> {
    const { codec, change } = this;
    const before = codec.readRow(stored);
    const seen =
      change.readsRevision || args.row ? [...before, revision, ...(args.row ?? NONE)] : before;
    const found = { key: stored.key, before, seen, revision, args, isInSession };
    const holds = this.conditions.isEmpty || this.conditions.holdFor(seen, args.frame);
    return holds instanceof Promise
      ? holds.then(this.#tested.bind(this, found))
      : this.#tested(found, holds);
  }

  #tested(found: FoundRow, holds: boolean): MaybePromise<Decision | undefined> {
    if (!holds) return undefined;
    const { key, before, seen, args } = found;
    if (this.change.kind === 'delete') {
      const writes = deleteWrites(this.codec, key, before);
      return { row: seen, before, unused: NONE, writes, present: NONE, mayBeValid: true };
    }
    const values = this.#set.valuesOf(seen, args.frame);
    return values instanceof Promise
      ? values.then(this.#assigned.bind(this, found))
      : this.#assigned(found, values);
  }

  /** Only for a change whose assignments commute. */
  get counterLimits(): CounterLimits | undefined {
    if (this.#counterLimits === null)
      this.#counterLimits = counterLimitsOf(this.table, this.change);
    return this.#counterLimits;
  }

  #assigned(found: FoundRow, values: Row): MaybePromise<Decision | undefined> {
    const given = found.before.slice();
    const assigned = this.#assignedOrdinals;
    for (let i = 0; i < assigned.length; i++) given[assigned[i] as number] = values[i] ?? null;
    return this.triggers.length === 0
      ? this.#updated(found, given, this.assignedIndexes)
      : run(this.#triggered(found, given));
  }

  /** Gives undefined if a trigger skips the row or changes a fixed column. */
  *#triggered(found: FoundRow, given: Row): Steps<Decision | undefined> {
    const { before, args } = found;
    const firing = { table: this.table, event: 'update', old: before, new: given } as const;
    const approved = yield* fireInOrder(must(args.triggers), this.triggers, firing);
    const after = approved && this.codec.withGenerated(approved, before);
    const isKept = (i: number): boolean => isIdentical(before[i] ?? null, after?.[i] ?? null);
    if (after !== undefined && this.#fixed.every(isKept)) {
      if (this.#indexed.every(isKept)) return this.#updated(found, after, this.assignedIndexes);
      if (found.isInSession) return this.#updated(found, after, this.codec.indexes);
    }
    args.isRefused = true;
    return undefined;
  }

  #updated(
    { key, before, revision, args }: FoundRow,
    given: Row,
    indexes: readonly IndexCodec[],
  ): Decision {
    const after = this.checked(given, 'update', args.frame, before);
    const { unused, writes } = updateWrites(this.codec, key, before, after, indexes);
    const { present, mayBeValid } =
      this.assignedLinks.length === 0
        ? NO_REFERENCES
        : referencesOf(args.links.filter(this.#isAssignedLink), before, after, args);
    const row = this.change.readsRevision ? [...after, revision] : after;
    return { row, before, unused, writes, present, mayBeValid };
  }
}

function neededBy(
  table: TableDescriptor,
  { kind, conditions, set, returning }: RowChange,
): number[] {
  const ordinals = [...table.columns.keys()];
  const assigned = set.map(({ ordinal }) => ordinal);
  const ofRules = kind === 'delete' ? neededByDelete(table) : neededByUpdate(table, assigned);
  const read = contentUsesOf([...conditions, ...set.map(({ expr }) => expr)]);
  const returned = contentUsesOf(returning);
  // A trigger may put the old value back into an assigned column.
  const isOld = (i: number): boolean => !assigned.includes(i) || table.triggers !== undefined;
  return ordinals.filter((i) => ofRules.has(i) || read.has(i) || (returned.has(i) && isOld(i)));
}

/** Checks the foreign keys of a written row. Returns `result`, or undefined if a program without a session gives up. */
function checkReferences(
  txn: RowTxn,
  args: ChangeArguments,
  session: ChangeSession | undefined,
  decision: Decision,
  result: Row,
): MaybePromise<Row | undefined> {
  const locking = lockReferenced(txn, args, session, decision.present, 0);
  const checking =
    locking instanceof Promise
      ? locking.then(areReferencesValid.bind(undefined, txn, args, decision))
      : areReferencesValid(txn, args, decision);
  return checking instanceof Promise
    ? checking.then(afterReferences.bind(undefined, session, decision, result))
    : afterReferences(session, decision, result, checking);
}

/** Takes the constraint locks of the references from the index `from` on, one after another. */
function lockReferenced(
  txn: RowTxn,
  args: ChangeArguments,
  session: ChangeSession | undefined,
  references: readonly Reference[],
  from: number,
): MaybePromise<void> {
  const { timeoutMs } = args.lock;
  for (let i = from; i < references.length; i++) {
    const { indexOid, link, key } = references[i] as Reference;
    args.countScans(link.to, indexOid, 1);
    const isDeferred = link.key.timing !== undefined && session?.isDeferred(link) !== false;
    const locked = link.lockKeys(txn, [key], { strength: 'key share', timeoutMs, isDeferred });
    if (locked instanceof Promise)
      return locked.then(lockReferenced.bind(undefined, txn, args, session, references, i + 1));
  }
  return undefined;
}

function areReferencesValid(
  txn: RowTxn,
  args: ChangeArguments,
  decision: Decision,
): MaybePromise<boolean> {
  if (!decision.mayBeValid) return false;
  const { presumptions } = txn;
  const isPresumed = presumptions !== undefined && presumesPresent(presumptions, decision, args);
  return isPresumed || arePresent(txn, decision.present);
}

function afterReferences(
  session: ChangeSession | undefined,
  { row, before }: Decision,
  result: Row,
  areValid: boolean,
): MaybePromise<Row | undefined> {
  if (areValid) return result;
  return session && thenMaybe(run(session.checkReferences(row, before)), () => result);
}

function presumesPresent(
  presumptions: Presumptions,
  { present, row }: Decision,
  { frame }: ChangeArguments,
): boolean {
  return presumptions.tryAdd(
    present.map(({ link, key }) => referencedRow(link, key, row, frame.ctx)),
  );
}

/** Returns the keys that `after` references and `before` did not, and whether all of them can exist. */
function referencesOf(
  links: readonly ForeignKeyLink[],
  before: Row | undefined,
  after: Row,
  { frame }: ChangeArguments,
): References {
  let present: Reference[] = [];
  let mayBeValid = true;
  for (let i = 0; i < links.length; i++) {
    const link = links[i] as ForeignKeyLink;
    const reference = link.referenceOf(after, frame.ctx);
    if (typeof reference !== 'object') {
      mayBeValid &&= reference === 'nothing';
      continue;
    }
    const old = before && link.referenceOf(before, frame.ctx);
    if (typeof old === 'object' && old.key === reference.key) continue;
    const { toFence: table, referencedOid: indexOid } = link;
    present = appended(present, { key: reference.key, table, indexOid, link });
  }
  return { present, mayBeValid };
}
