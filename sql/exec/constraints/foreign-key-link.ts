/**
 * A foreign key, bound to specific versions of its two tables. It maps a referencing row to the unique index key of the
 * referenced row, and a referenced row to the index span that holds its referencing rows.
 */
import type { Key, Span } from '../../../base/span.ts';
import { must } from '../../../base/assert.ts';
import type {
  ForeignKeyDescriptor,
  IndexDescriptor,
  TableDescriptor,
} from '../../catalog/descriptors.ts';
import { isPlainIndex, referencedIndex, hasColumnEquality } from '../../catalog/descriptors.ts';
import { ENDED_ORDINAL, isLeaseTable } from '../../catalog/tables/lease-table.ts';
import { parseExpression } from '../../parser/parse.ts';
import { isScalarType } from '../../types/sql-type.ts';
import { SqlError, internalError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Datum, Row } from '../../types/datum.ts';
import type { ReadContext } from '../../types/format-context.ts';
import { mustFindCast } from '../../types/casts/casts.ts';
import type { KeyConversion } from '../../types/casts/key-conversion.ts';
import { keyConversion } from '../../types/casts/key-conversion.ts';
import type { Yielder } from '../operator.ts';
import type { DetailContext } from './constraint-details.ts';
import { keyText } from './constraint-details.ts';
import type { TableCodec } from '../tables/table-codec.ts';
import { IndexCodec, codecOf, columnById, indexSpan, ordinalOf } from '../tables/table-codec.ts';
import { thenMaybe, type MaybePromise } from '../../../base/maybe-promise.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type {
  ConstraintLockOptions,
  FencedKey,
  KvTxn,
  TableFence,
} from '../../../base/kv/kv-txn.ts';
import type { Member } from '../../catalog/partitions/inheritance-tree.ts';
import { columnIdIn, rowAt } from '../../catalog/partitions/inheritance-tree.ts';
import { codecsOf, leafFor, memberAt } from '../tables/partition-routes.ts';
import { ascendingKey, suggestIndex } from '../../catalog/tables/suggested-index.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import type { IndexAdvice, ScanCounts, ScanSite } from '../scan-tally.ts';
import { SAVED_SHARE_MIN, SCAN_ROWS_MIN } from '../scan-tally.ts';
import { PeriodIndex } from './periods.ts';
import { isNondeterministic } from '../../types/text/collation.ts';

/**
 * The target of a referencing row: the key of a unique index entry, or one of these cases.
 * - `nothing`: a foreign key column is NULL, so no check is needed.
 * - `mixed`: only some columns are NULL, which MATCH FULL forbids.
 * - `impossible`: no row of the referenced table can have an equal key.
 */
export type Reference = { readonly key: Key } | 'nothing' | 'mixed' | 'impossible';

/** An index of the referencing table whose leading columns are foreign key columns. */
interface Access {
  readonly index: IndexDescriptor;
  readonly codec: IndexCodec;
  /** For each leading index column, its position in the foreign key. */
  readonly places: readonly number[];
}

/** `periodId` is the referenced period, which `withoutPeriod` has removed from the columns of the key. */
type LinkedKey = ForeignKeyDescriptor & { readonly periodId?: number | undefined };

/** One search of a temporal key counts as the work on this many rows. */
const ROWS_PER_SEARCH = 50;

export class ForeignKeyLink implements ScanSite {
  readonly key: LinkedKey;
  readonly from: TableDescriptor;
  readonly to: TableDescriptor;
  /** The name of the referenced table. `to` may be only one of its partitions. */
  readonly toName: string;
  /** The fence for reading the keys of `to`. */
  readonly toFence: TableFence;
  readonly #isToLeases: boolean;
  /** Ordinals of the referencing columns. `toOrdinals` has the referenced columns in the same order. */
  readonly fromOrdinals: readonly number[];
  readonly toOrdinals: readonly number[];
  readonly #toReferenced: readonly KeyConversion[];
  readonly #toReferencing: readonly (KeyConversion | undefined)[];
  /** The partition tree, if the referenced table is partitioned. */
  readonly tree: Member | undefined;
  /** The OID of the unique index that the foreign key references. */
  readonly referencedOid: number;
  readonly #keyOf: (row: Row) => Key | undefined;
  /** A row of the referenced table, whose key columns `referenceOf` overwrites in each call. */
  readonly #referenced: Datum[];
  /** The key of `#referenced`, if it is known. A prefetch and its check, or adjacent rows, often ask for the same one. */
  #reference: Reference | undefined;
  readonly #access: Access | undefined;
  readonly #periods = new Map<IndexCodec, PeriodIndex>();
  #withoutPeriod: ForeignKeyLink | undefined;

  constructor(
    from: TableDescriptor,
    key: LinkedKey,
    to: TableDescriptor,
    tree?: Member,
    toName = to.name,
  ) {
    this.tree = tree;
    this.toName = toName;
    this.key = key;
    this.from = from;
    this.to = to;
    this.toFence = codecOf(to).keyFence;
    this.#isToLeases = isLeaseTable(to);
    this.fromOrdinals = key.columnIds.map((id) => ordinalOf(from, id));
    this.toOrdinals = key.referencedColumnIds.map((id) => ordinalOf(to, id));
    const types = key.columnIds.map((id, i) => ({
      from: columnById(from, id).type,
      to: columnById(to, must(key.referencedColumnIds[i])).type,
    }));
    this.#toReferenced = types.map((type) => must(keyConversion(type.from, type.to)));
    this.#toReferencing = types.map((type) => keyConversion(type.to, type.from));
    this.#keyOf = tree === undefined ? keyOfIndex(to, key) : keyInPartition(tree, key);
    this.referencedOid = indexOfLink(to, key)?.oid ?? to.id;
    this.#referenced = to.columns.map(() => null);
    this.#access = this.#chooseAccess(codecOf(from));
  }

  /** The link that matches rows by all columns but the period. The keys that it returns have a NULL period. */
  get withoutPeriod(): ForeignKeyLink {
    const { from, key, to, tree } = this;
    if (!key.hasPeriod) return this;
    const shorter = {
      ...key,
      columnIds: key.columnIds.slice(0, -1),
      referencedColumnIds: key.referencedColumnIds.slice(0, -1),
      hasPeriod: undefined,
      periodId: key.referencedColumnIds.at(-1),
    };
    return (this.#withoutPeriod ??= new ForeignKeyLink(from, shorter, to, tree));
  }

  /** Returns the temporal key of the referenced table, or of its partition, that a referenced key belongs to. */
  periodsAt(key: Key): PeriodIndex {
    const table = this.tree === undefined ? this.to : memberAt(this.tree, key).table;
    const index = must(codecOf(table).indexes.find(({ prefix }) => key.startsWith(prefix)));
    const periods = this.#periods.get(index) ?? new PeriodIndex(index);
    this.#periods.set(index, periods);
    return periods;
  }

  /** Returns the key that a row of the referencing table references. */
  referenceOf(row: Row, ctx: ReadContext): Reference {
    const { fromOrdinals } = this;
    let nulls = 0;
    for (let i = 0; i < fromOrdinals.length; i++)
      if ((row[fromOrdinals[i] as number] ?? null) === null) nulls++;
    if (nulls > 0) {
      return nulls < fromOrdinals.length && this.key.match === 'full' ? 'mixed' : 'nothing';
    }
    const referenced = this.#referenced;
    for (let i = 0; i < fromOrdinals.length; i++) {
      const value = this.#toReferenced[i]?.apply(row[fromOrdinals[i] as number] ?? null, ctx);
      if (value === undefined) return 'impossible';
      const ordinal = this.toOrdinals[i] as number;
      // An array can change in place, so only a primitive value proves that the key is the same.
      if (typeof value === 'object' || referenced[ordinal] !== value) this.#reference = undefined;
      referenced[ordinal] = value;
    }
    if (this.#reference === undefined) {
      const key = this.#keyOf(referenced);
      this.#reference = key === undefined ? 'impossible' : { key };
    }
    return this.#reference;
  }

  /** Adds the schema version of the referenced table, or of its partition, to a referenced key. */
  fenced(key: Key): FencedKey {
    const { tree } = this;
    return { key, table: tree ? codecOf(memberAt(tree, key).table).keyFence : this.toFence };
  }

  /** Returns, for each key, whether the referenced table has a row with it, or rows that cover its period. */
  haveRows(
    txn: Pick<KvTxn, 'haveRows' | 'scan'>,
    keys: readonly Key[],
    yielder?: Yielder,
  ): Steps<readonly boolean[]> {
    if (this.key.hasPeriod) return this.#areCovered(txn, keys, yielder);
    if (this.tree !== undefined) return this.#haveRowsInPartitions(txn, keys, this.tree);
    return wait(txn.haveRows(keys, this.toFence));
  }

  *#areCovered(
    txn: Pick<KvTxn, 'haveRows' | 'scan'>,
    keys: readonly Key[],
    yielder?: Yielder,
  ): Steps<readonly boolean[]> {
    const covered: boolean[] = [];
    for (const key of keys) {
      covered.push(yield* this.periodsAt(key).covers(txn, key));
      if (yielder !== undefined) yield* yielder.after(ROWS_PER_SEARCH);
    }
    return covered;
  }

  *#haveRowsInPartitions(
    txn: Pick<KvTxn, 'haveRows'>,
    keys: readonly Key[],
    tree: Member,
  ): Steps<readonly boolean[]> {
    const codecAt = codecsOf({ table: this.to, tree });
    const there = new Set<Key>();
    for (const codec of new Set(keys.map(codecAt))) {
      const own = keys.filter((key) => codecAt(key) === codec);
      const found = yield* wait(txn.haveRows(own, codec.keyFence));
      for (const [i, key] of own.entries()) if (found[i] === true) there.add(key);
    }
    return keys.map((key) => there.has(key));
  }

  /**
   * Takes the constraint locks of referenced keys, and returns false if that is not possible. A period has no single
   * key, and the end of a lease must not wait for a client.
   */
  lockKeys(
    txn: Pick<KvTxn, 'lockConstraintKeys'>,
    keys: readonly Key[],
    options: ConstraintLockOptions,
  ): MaybePromise<boolean> {
    if (this.key.hasPeriod || this.#isToLeases) return false;
    return this.tree === undefined
      ? txn.lockConstraintKeys(keys, this.toFence, options)
      : this.#lockInPartitions(txn, keys, options);
  }

  #lockInPartitions(
    txn: Pick<KvTxn, 'lockConstraintKeys'>,
    keys: readonly Key[],
    options: ConstraintLockOptions,
  ): MaybePromise<boolean> {
    const byPartition = new Map<TableFence, Key[]>();
    for (const key of keys) {
      const { table } = this.fenced(key);
      const own = byPartition.get(table);
      if (own === undefined) byPartition.set(table, [key]);
      else own.push(key);
    }
    let locked: MaybePromise<boolean> = true;
    for (const [table, own] of byPartition)
      locked = thenMaybe(
        locked,
        (isLocked) => isLocked && txn.lockConstraintKeys(own, table, options),
      );
    return locked;
  }

  /** Like `haveRows`, for new references. A lease that is marked as ended counts as absent. */
  mayReference(txn: KvTxn, keys: readonly Key[], yielder?: Yielder): Steps<readonly boolean[]> {
    return this.#isToLeases ? this.#areLive(txn, keys) : this.haveRows(txn, keys, yielder);
  }

  *#areLive(txn: KvTxn, keys: readonly Key[]): Steps<readonly boolean[]> {
    const codec = codecOf(this.to);
    const values = yield* wait(txn.getMany(keys, codec.fence));
    return keys.map((key, i) => {
      const value = values[i];
      return value !== undefined && codec.readRow({ key, value })[ENDED_ORDINAL] === false;
    });
  }

  /** Returns the unique index key of a row of the referenced table, or undefined if no row can reference it. */
  keyOf(row: Row): Key | undefined {
    const isNull = this.toOrdinals.some((ordinal) => (row[ordinal] ?? null) === null);
    return isNull ? undefined : this.#keyOf(row);
  }

  /**
   * Returns a copy of the referencing `row` that points to `referenced`. The key values go through assignment casts.
   */
  redirected(row: Row, referenced: Row, ctx: ReadContext): Datum[] {
    const after = [...row];
    for (const [i, ordinal] of this.fromOrdinals.entries()) {
      const place = must(this.toOrdinals[i]);
      const value = referenced[place] ?? null;
      const [from, to] = [must(this.to.columns[place]), must(this.from.columns[ordinal])];
      const cast = mustFindCast(from.type, to.type, 'assignment');
      after[ordinal] = value === null ? null : cast.apply(value, ctx);
    }
    return after;
  }

  /** Whether an index can find the referencing rows, so that no full table scan is needed. */
  get isIndexed(): boolean {
    return this.#access !== undefined;
  }

  /** The OID of that index. */
  get indexOid(): number | undefined {
    return this.#access?.index.oid;
  }

  /** Whether the index covers all foreign key columns, so that every entry in `spanFor` is a referencing row. */
  get isCovered(): boolean {
    return this.#access?.places.length === this.key.columnIds.length;
  }

  /**
   * Returns the index span in which to look for rows that reference `referenced`, or undefined if there can be none.
   */
  spanFor(referenced: Row, ctx: ReadContext): Span | undefined {
    const access = must(this.#access);
    const values: Datum[] = [];
    for (const place of access.places) {
      const value = referenced[must(this.toOrdinals[place])] ?? null;
      const converted = value === null ? undefined : this.#toReferencing[place]?.apply(value, ctx);
      if (converted === undefined) return undefined;
      values.push(converted);
    }
    const bound = { values, isInclusive: true };
    return indexSpan(access.codec.prefix, access.codec.columns, bound, bound);
  }

  /**
   * Returns, for each foreign key column, the values with which a row can reference one of `referenced`. Returns
   * undefined if several values of a column can reference the same key.
   */
  referencingValues(referenced: readonly Row[], ctx: ReadContext): Datum[][] | undefined {
    if (!this.#toReferenced.every((each) => each.isExact)) return undefined;
    if (this.toOrdinals.some((ordinal) => isNondeterministic(must(this.to.columns[ordinal]).type)))
      return undefined;
    return this.toOrdinals.map((ordinal, place) => {
      const values: Datum[] = [];
      for (const row of referenced) {
        const value = row[ordinal] ?? null;
        const converted =
          value === null ? undefined : this.#toReferencing[place]?.apply(value, ctx);
        if (converted !== undefined) values.push(converted);
      }
      return values;
    });
  }

  /** The secondary index used to find referencing rows. Undefined if the table rows are read directly. */
  get secondaryIndex(): IndexCodec | undefined {
    const { index, codec } = this.#access ?? {};
    return index === this.from.primary ? undefined : codec;
  }

  /** Suggests an index on the referencing columns, if the searches for referencing rows discarded most rows. */
  advise({ runs, read, passed }: ScanCounts): IndexAdvice | undefined {
    const { from, key } = this;
    if (read < SCAN_ROWS_MIN * Math.max(1, runs) || passed > read * (1 - SAVED_SHARE_MIN))
      return undefined;
    const mayUseIndex = this.#toReferenced.every((each) => each.isExact);
    if (this.isCovered || !mayUseIndex || isTemporary(from)) return undefined;
    const keys = key.columnIds.map((id) => ascendingKey(id));
    return { indexes: [suggestIndex(from, keys)], rowsNeeded: passed };
  }

  /** Chooses the index of the referencing table that starts with the most foreign key columns. */
  #chooseAccess({ table, indexes }: TableCodec): Access | undefined {
    const isExact = this.#toReferenced.every((each) => each.isExact);
    if (!isExact) return undefined;
    let best: Access | undefined;
    for (const codec of [new IndexCodec(table, table.primary), ...indexes]) {
      const { index } = codec;
      if (index.isBuilding === true || !hasAllReferences(table, index)) continue;
      const places: number[] = [];
      for (const column of index.columns) {
        const place = this.key.columnIds.indexOf(column.columnId);
        if (place < 0 || !hasColumnEquality(table, column)) break;
        places.push(place);
      }
      if (places.length > (best?.places.length ?? 0)) best = { index, codec, places };
    }
    return best;
  }

  /* ---------- errors ---------- */

  notPresent(row: Row, ctx: ReadContext & DetailContext): SqlError {
    const { from, key, toName } = this;
    const message = `insert or update on table "${from.name}" violates foreign key constraint "${key.name}"`;
    if (this.referenceOf(row, ctx) === 'mixed')
      return this.#violation(
        message,
        'MATCH FULL does not allow mixing of null and nonnull key values.',
      );
    const shown = describeKey(from, this.fromOrdinals, row, ctx);
    const error = this.#violation(message, `${shown} is not present in table "${toName}".`);
    return error.with({ facts: { kind: 'missing key', key: shown } });
  }

  stillReferenced(referenced: Row, ctx: DetailContext): SqlError {
    const { from, key, to } = this;
    const shown = describeKey(to, this.toOrdinals, referenced, ctx);
    const message =
      `update or delete on table "${to.name}" violates foreign key constraint "${key.name}" ` +
      `on table "${from.name}"`;
    return this.#violation(message, `${shown} is still referenced from table "${from.name}".`);
  }

  #violation(message: string, detail: string): SqlError {
    const { schema, name: table } = this.from;
    const constraint = this.key.name;
    return new SqlError(SQLSTATE.FOREIGN_KEY_VIOLATION, message, {
      schema,
      table,
      constraint,
      detail,
    });
  }
}

function indexOfLink(table: TableDescriptor, key: LinkedKey): IndexDescriptor | undefined {
  const { referencedColumnIds: ids, hasPeriod, periodId } = key;
  return periodId === undefined
    ? referencedIndex(table, ids, hasPeriod)
    : referencedIndex(table, [...ids, periodId], true);
}

/** Returns a function that computes a row's key in the unique index that the foreign key references. */
function keyOfIndex(table: TableDescriptor, key: LinkedKey): (row: Row) => Key {
  const index = indexOfLink(table, key);
  if (index === undefined) throw internalError(`no unique index for foreign key ${key.name}`);
  const codec = codecOf(table);
  if (index === table.primary) return codec.primaryKey.bind(codec);
  const entries = must(codec.indexes.find((other) => other.index === index));
  return (row) => must(entries.entryKey(row, ''));
}

/**
 * Returns a function that computes a row's key in the referenced unique index of its partition. That function returns
 * undefined if no partition accepts the row.
 */
function keyInPartition(tree: Member, key: LinkedKey): (row: Row) => Key | undefined {
  const known = new Map<Member, (row: Row) => Key>();
  return (row) => {
    const leaf = leafFor(tree, row);
    if (leaf === undefined) return undefined;
    let keyOf = known.get(leaf);
    if (keyOf === undefined) {
      const ids = key.referencedColumnIds.map((id) => columnIdIn(leaf.table, tree.table, id));
      const periodId = key.periodId && columnIdIn(leaf.table, tree.table, key.periodId);
      keyOf = keyOfIndex(leaf.table, { ...key, referencedColumnIds: ids, periodId });
      known.set(leaf, keyOf);
    }
    return keyOf(rowAt(row, leaf.ordinals));
  };
}

/** `Key (a)=(1)`, or only `Key` if the user may not read the values. */
function describeKey(
  table: TableDescriptor,
  ordinals: readonly number[],
  row: Row,
  ctx: DetailContext,
): string {
  const own = ordinals.map((ordinal) => must(table.columns[ordinal]));
  const columns = own.map(({ id }) => ({ columnId: id, isDescending: false, isNullsFirst: false }));
  const values = ordinals.map((ordinal) => row[ordinal] ?? null);
  const text = keyText(table, { columns, types: own.map(({ type }) => type), values }, ctx);
  return text === undefined ? 'Key' : `Key ${text}`;
}

const plainLinks = new WeakMap<ForeignKeyDescriptor, ForeignKeyLink>();
/** A foreign key can have both: a link to a partition tree, and a plain link to one of its partitions. */
const treeLinks = new WeakMap<ForeignKeyDescriptor, ForeignKeyLink>();

/** Returns the link for a foreign key. It is cached for as long as the descriptors stay the same. */
export function linkOf(
  from: TableDescriptor,
  key: ForeignKeyDescriptor,
  to: TableDescriptor,
  tree?: Member,
  toName?: string,
): ForeignKeyLink {
  const links = tree === undefined ? plainLinks : treeLinks;
  const known = links.get(key);
  const isSame = known?.from === from && known.to === to && known.tree === tree;
  if (isSame && known.toName === (toName ?? known.toName)) return known;
  const link = new ForeignKeyLink(from, key, to, tree, toName);
  links.set(key, link);
  return link;
}

/** A partial index qualifies if it leaves out only the NULLs of its first column, because those reference nothing. */
function hasAllReferences(table: TableDescriptor, index: IndexDescriptor): boolean {
  const { where, columns } = index;
  if (where === undefined) return isPlainIndex(index);
  if (columns[0] === undefined || !isPlainIndex({ ...index, where: undefined })) return false;
  const { name, type } = columnById(table, columns[0].columnId);
  const test = parseExpression(where);
  if (test.kind !== 'is null' || !test.negated || test.operand.kind !== 'column ref') return false;
  return isScalarType(type) && test.operand.parts.length === 1 && test.operand.parts[0] === name;
}
