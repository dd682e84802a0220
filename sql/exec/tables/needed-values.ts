/**
 * Which large values the rules of a table need when a row is written: its keys, constraints, generated columns and
 * indexes. A read fetches them with the row, which saves the writer a round trip for each. An update keeps the
 * references to all others, without reading or logging the values.
 */
import { must } from '../../../base/assert.ts';
import type { KvRow, KvTxn, KvWrite, TableFence } from '../../../base/kv/kv-txn.ts';
import { isLargeRow, mayBeLargeValue, referencesOf } from '../../../base/kv/value-references.ts';
import { bulkSizes } from '../../../base/bulk-sizes.ts';
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { isExclusion } from '../../catalog/tables/exclusion.ts';
import { inputsOfGenerated } from '../../compile/generated-values.ts';
import { checksOf } from '../../compile/table-checks.ts';
import type { Row } from '../../types/datum.ts';
import { isIdentical } from '../../types/identity.ts';
import { partitionKeyOrdinals } from './partition-routes.ts';
import type { TableCodec } from './table-codec.ts';
import { codecOf, ordinalOf } from './table-codec.ts';
import { unfetchedDatum } from '../../types/datum.ts';
import { UnfetchedValue } from '../../types/unfetched-value.ts';

interface Rules {
  /** The columns that every write of a row may need. */
  readonly always: readonly number[];
  readonly fence: TableFence;
  /** The columns that determine where the row is stored. A large value cannot follow its row to another key. */
  readonly placing: readonly number[];
  /** Groups of columns that are all needed if one of them changes. Generated columns come first. */
  readonly generated: readonly (readonly number[])[];
  readonly others: readonly (readonly number[])[];
}

const known = new WeakMap<TableDescriptor, Rules>();

function rulesOf(table: TableDescriptor): Rules {
  let rules = known.get(table);
  if (rules === undefined) known.set(table, (rules = findRules(table)));
  return rules;
}

function findRules(table: TableDescriptor): Rules {
  const codec = codecOf(table);
  const { columns, triggers = [] } = table;
  const checks = checksOf(table);
  const placing = [...codec.primaryOrdinals, ...partitionKeyOrdinals(table)];
  const hasTransitions = triggers.some((each) => (each.oldTable ?? each.newTable) !== undefined);
  const always = hasTransitions
    ? [...columns.keys()]
    : [
        ...placing,
        ...table.foreignKeys.flatMap(({ columnIds }) =>
          columnIds.map((id) => ordinalOf(table, id)),
        ),
        ...codec.indexes.flatMap((each) =>
          each.index.isUnique || isExclusion(each.index) ? each.ordinals : [],
        ),
        ...checks.flatMap(({ isSettled, ordinals = [] }) => (isSettled === true ? [] : ordinals)),
        ...columns.flatMap((each) => (each.isVirtual ? inputsOfGenerated(table, each) : [])),
      ];
  return {
    always,
    fence: codec.fenceFor(always),
    placing,
    generated: columns.flatMap((each, ordinal) =>
      each.generatedSql === undefined ? [] : [[ordinal, ...inputsOfGenerated(table, each)]],
    ),
    others: [...codec.indexes, ...checks].map(({ ordinals = [] }) => ordinals),
  };
}

/** Returns the fence for reading rows whose constraints are checked, or that a `RowChanger` then changes. */
export function constraintFence(table: TableDescriptor): TableFence {
  return rulesOf(table).fence;
}

/** Returns the columns whose old and new values an update of the columns `changed` needs. */
export function neededByUpdate(table: TableDescriptor, changed: readonly number[]): Set<number> {
  const { always, placing, generated, others } = rulesOf(table);
  const differing = new Set(changed);
  const needed = new Set(always);
  const isTouched = (group: readonly number[]): boolean => group.some((i) => differing.has(i));
  for (const group of generated.filter(isTouched)) {
    differing.add(must(group[0]));
    for (const ordinal of group) needed.add(ordinal);
  }
  if (isTouched(placing)) return new Set(table.columns.keys());
  for (const ordinal of others.filter(isTouched).flat()) needed.add(ordinal);
  return needed;
}

export function neededByDelete(table: TableDescriptor): Set<number> {
  return new Set([...rulesOf(table).always, ...codecOf(table).indexes.flatMap((i) => i.ordinals)]);
}

/** Whether an encoded row may have a large value that is already stored, because the statement has fetched it. */
export function mayRepeatLargeValue(value: Uint8Array | null | undefined): boolean {
  return !!value && isLargeRow(value, 0, value.length, bulkSizes.rowBytesMax.value);
}

export interface StoredUpdate {
  readonly key: Key;
  readonly before: Row;
  readonly after: Row;
}

/**
 * Returns the new rows, with references in place of the stored large values that they leave unchanged. The references
 * come from the version that the transaction sees, and whose key it has locked.
 */
function* keepingLargeValues(
  txn: Pick<KvTxn, 'getMany'>,
  { table, keyFence }: TableCodec,
  updates: readonly StoredUpdate[],
): Steps<Row[]> {
  if (!updates.some((update) => keepsLongValue(update, table.columns.keys())))
    return updates.map(({ after }) => after);
  const keys = updates.map(({ key }) => key);
  const stored = yield* wait(txn.getMany(keys, keyFence));
  return updates.map(({ key, before, after }, at) => {
    const references = referencesOf(key, stored[at]);
    return table.columns.map(({ id }, i) => {
      const datum = after[i] ?? null;
      const reference = references.find(({ columnId }) => columnId === id);
      const isKept = reference !== undefined && isIdentical(before[i] ?? null, datum);
      return isKept && datum !== null && !(datum instanceof UnfetchedValue)
        ? unfetchedDatum(reference)
        : datum;
    });
  });
}

/**
 * Whether an update leaves a fetched value unchanged that may be stored outside its row. Otherwise it need not read the
 * references again, which may cost a round trip.
 */
export function keepsLongValue(
  { before, after }: StoredUpdate,
  ordinals: Iterable<number>,
): boolean {
  for (const ordinal of ordinals) {
    const datum = after[ordinal] ?? null;
    if (datum === null || datum instanceof UnfetchedValue) continue;
    const isLong =
      typeof datum === 'string'
        ? mayBeLargeValue(Buffer.byteLength(datum), bulkSizes.rowBytesMax.value)
        : typeof datum === 'object';
    if (isLong && isIdentical(before[ordinal] ?? null, datum)) return true;
  }
  return false;
}

/** Returns the writes of the rows themselves, for updates that keep their keys. */
export function* writesKeepingValues(
  txn: Pick<KvTxn, 'getMany'>,
  codec: TableCodec,
  updates: readonly StoredUpdate[],
): Steps<KvRow[]> {
  const rows = yield* keepingLargeValues(txn, codec, updates);
  return updates.map(({ key, before }, i) => ({
    key,
    value: codec.encodeUpdated(key, must(rows[i]), before),
  }));
}

export function* writeKeepingValues(
  txn: Pick<KvTxn, 'getMany'>,
  codec: TableCodec,
  update: StoredUpdate,
): Steps<KvWrite> {
  return must((yield* writesKeepingValues(txn, codec, [update]))[0]);
}
