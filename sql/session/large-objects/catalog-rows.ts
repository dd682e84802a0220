/**
 * Shows large objects in `pg_largeobject`, `pg_largeobject_metadata` and `pg_description`. A hidden table has the same
 * primary key as its catalog, so a read of the catalog becomes the same read under another key prefix.
 */
import { must } from '../../../base/assert.ts';
import type { KvCursor, KvRow, ScanOptions } from '../../../base/kv/kv-txn.ts';
import { thenMaybe, type MaybePromise } from '../../../base/maybe-promise.ts';
import type { Key, Span } from '../../../base/span.ts';
import { run, wait, type Steps } from '../../../base/steps.ts';
import { ownerOf } from '../../catalog/roles/role-privileges.ts';
import type { RolesDescriptor } from '../../catalog/roles/roles-descriptor.ts';
import { aclTexts } from '../../catalog/system/owned-columns.ts';
import { LARGE_OBJECT_TABLES } from '../../catalog/tables/large-object-tables.ts';
import { NeedsSnapshot } from '../../exec/operators/latest-source.ts';
import type { RowSource } from '../../exec/operators/scan-operators.ts';
import { codecOf, type TableCodec } from '../../exec/tables/table-codec.ts';
import { objectOfRow } from '../../objects/large-object/store.ts';
import type { TableRows } from '../../pg-catalog/sorted-rows.ts';
import type { SystemCatalog } from '../../pg-catalog/system-catalog.ts';
import { listArray } from '../../types/arrays/array.ts';
import type { Row } from '../../types/datum.ts';
import { findTablesInTxn } from '../../objects/large-object/tables.ts';
import type { TransactionBlock } from '../transaction/transaction-block.ts';

/** `pg_largeobject` and `pg_largeobject_metadata`. */
const OWN_CATALOGS = [2613, 2995];

export interface SystemRows {
  get(key: Key): MaybePromise<Uint8Array | undefined>;
  getMany(keys: readonly Key[]): MaybePromise<readonly (Uint8Array | undefined)[]>;
  scan(span: Span, options?: ScanOptions): KvCursor;
}

/** Returns all rows of a system table. `own` has those that are computed from the schema. */
export function withLargeObjects(
  { hidden, schema }: SystemCatalog,
  tableId: number,
  own: TableRows,
  {
    reads,
    block,
  }: { readonly reads: RowSource | undefined; readonly block: TransactionBlock | undefined },
): MaybePromise<SystemRows> {
  if (hidden.length === 0) {
    if (block === undefined || !OWN_CATALOGS.includes(tableId)) return own;
    // The read must conflict with the creation of the first object.
    block.hasSeenNoLargeObjects = true;
    return thenMaybe(run(findTablesInTxn(block.catalog)), () => own);
  }
  const catalog = schema.relation(tableId);
  const table = hidden.find(
    ({ name }) => name === catalog?.name && name !== LARGE_OBJECT_TABLES.roles.name,
  );
  if (table === undefined || catalog?.kind !== 'table') return own;
  if (reads === undefined) throw new NeedsSnapshot();
  const [stored, shown] = [codecOf(table), codecOf(catalog)];
  const storedKey = (key: Key): Key => moved(key, shown, stored);
  const shownRow = (found: KvRow): KvRow => {
    const row = stored.readRow(found);
    const isMetadata = table.name === LARGE_OBJECT_TABLES.objects.name;
    const value = shown.encodeValue(isMetadata ? metadataRow(row, schema.roles) : row);
    return { key: moved(found.key, stored, shown), value };
  };
  const getMany: SystemRows['getMany'] = (keys) =>
    thenMaybe(reads.getMany(keys.map(storedKey), stored.fence), (values) =>
      keys.map((key, i) => {
        const value = values[i];
        return value === undefined ? own.get(key) : shownRow({ key: storedKey(key), value }).value;
      }),
    );
  return {
    getMany,
    get: (key) => thenMaybe(getMany([key]), ([value]) => value),
    scan: (span, options = {}) => {
      const { reverse = false, expectedRows = options.limit } = options;
      const within = { start: storedKey(span.start), end: storedKey(span.end) };
      const cursor = reads.scan(within, stored.fence, { reverse, expectedRows });
      const next: KvCursor['next'] = () => thenMaybe(cursor.next(), (rows) => rows?.map(shownRow));
      return new MergedCursor(
        [own.scan(span, { reverse }), { next, close: () => cursor.close() }],
        options,
      );
    },
  };
}

function metadataRow(row: Row, roles: RolesDescriptor): Row {
  const object = objectOfRow(row);
  return [
    object.oid,
    ownerOf(object),
    object.acl === undefined ? null : listArray(aclTexts(roles, object.acl)),
  ];
}

/** Moves a key, or the bound of a span, from one primary index to another. */
function moved(key: Key, { span: from }: TableCodec, { span: to }: TableCodec): Key {
  return key >= from.end ? to.end : ((to.start + key.slice(from.start.length)) as Key);
}

/** Merges cursors that have no key in common. */
class MergedCursor implements KvCursor {
  /** `rows` are the unread rows of the cursor's batch, with the next one last. */
  #inputs: { readonly cursor: KvCursor; rows: KvRow[] }[];
  readonly #options: ScanOptions;

  constructor(cursors: readonly KvCursor[], options: ScanOptions) {
    this.#inputs = cursors.map((cursor) => ({ cursor, rows: [] }));
    this.#options = options;
  }

  next(): MaybePromise<readonly KvRow[] | undefined> {
    return run(this.#next());
  }

  *#next(): Steps<readonly KvRow[] | undefined> {
    const { reverse = false, limit = Infinity } = this.#options;
    for (const input of this.#inputs)
      if (input.rows.length === 0)
        input.rows = (yield* wait(input.cursor.next()))?.toReversed() ?? [];
    this.#inputs = this.#inputs.filter(({ rows }) => rows.length > 0);
    if (this.#inputs.length === 0) return undefined;
    const batch: KvRow[] = [];
    for (;;) {
      const { rows } = this.#inputs.reduce((a, b) => {
        const isLess = must(a.rows.at(-1)).key < must(b.rows.at(-1)).key;
        return isLess === reverse ? b : a;
      });
      if (batch.push(must(rows.pop())) >= limit || rows.length === 0) return batch;
    }
  }

  close(): void {
    for (const { cursor } of this.#inputs.splice(0)) cursor.close();
  }
}
