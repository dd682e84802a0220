/** Reads many descriptors at once within a transaction, including its own changes. The reads join its read set. */
import type { KvRow, SessionTxn } from '../../../base/kv/kv-txn.ts';
import type { Key } from '../../../base/span.ts';
import type { Steps } from '../../../base/steps.ts';
import { keyAfter } from '../../../base/span.ts';
import { wait } from '../../../base/steps.ts';
import { FIRST_DATABASE } from '../../functions/system/databases.ts';
import type { Descriptor } from '../descriptors.ts';
import { ROLES_ID } from '../roles/roles-descriptor.ts';
import { TEMPORARY_SCHEMA } from '../temporary/temporary-ids.ts';
import type { TemporaryStore } from '../temporary/temporary-store.ts';
import type { CatalogCache } from './catalog-cache.ts';
import type { CatalogPart } from './catalog-keys.ts';
import { FIRST_KEYS } from './catalog-keys.ts';
import type { NameEntry } from './descriptor-codec.ts';
import { rowsIn, visitRowsIn } from './catalog-reads.ts';
import { isLargeObjectTable } from '../tables/large-object-tables.ts';
import { BulkDecoder } from './bulk-decoder.ts';

export const ROLES_KEY: Key = FIRST_KEYS.descriptor(ROLES_ID);

interface Catalog {
  readonly temporary: TemporaryStore | undefined;
  namesIn(schema: string): Steps<readonly NameEntry[]>;
  pauseIfDue(): Promise<void> | undefined;
}

export class CatalogScans {
  readonly #txn: SessionTxn;
  readonly #cache: CatalogCache;
  readonly #catalog: Catalog;

  constructor(txn: SessionTxn, cache: CatalogCache, catalog: Catalog) {
    this.#txn = txn;
    this.#cache = cache;
    this.#catalog = catalog;
  }

  /**
   * Returns the database's descriptors at the transaction's snapshot, plus the session's temporary objects. The roles
   * descriptor is left out, so that a change to a role is no conflict. `withHidden` adds the tables of large objects.
   */
  *all({ withHidden = false } = {}): Steps<Descriptor[]> {
    const { start, end } = this.#cache.keys.span('descriptors');
    const gap = this.#cache.keys.descriptor(ROLES_ID);
    const stored: Descriptor[] = [];
    const bulk = new BulkDecoder();
    const add = (row: KvRow): Steps<void> => {
      const descriptor = this.#cache.decoded.of(row, bulk);
      if (withHidden || !isLargeObjectTable(descriptor)) stored.push(descriptor);
      return wait(this.#catalog.pauseIfDue());
    };
    yield* visitRowsIn(this.#txn, { start, end: gap }, add);
    yield* visitRowsIn(this.#txn, { start: keyAfter(gap), end }, add);
    return [...stored, ...(this.#catalog.temporary?.all() ?? [])];
  }

  /** Visits the encoded descriptors of this database, including the roles descriptor if it is stored. */
  *visitRows(visit: (row: KvRow) => Steps<void>): Steps<void> {
    yield* visitRowsIn(this.#txn, this.#cache.keys.span('descriptors'), visit);
    if (this.#cache.database === FIRST_DATABASE) return;
    const value = yield* wait(this.#txn.get(ROLES_KEY, undefined));
    if (value !== undefined) yield* visit({ key: ROLES_KEY, value });
  }

  /** Returns the encoded descriptors with these ids. The row of a missing descriptor is undefined. */
  *rowsOf(ids: readonly number[]): Steps<(KvRow | undefined)[]> {
    const keys = ids.map((id) => (id === ROLES_ID ? FIRST_KEYS : this.#cache.keys).descriptor(id));
    const values = yield* wait(this.#txn.getMany(keys, undefined));
    return keys.map((key, i) => values[i] && { key, value: values[i] });
  }

  rowsOfPart(part: CatalogPart): Steps<KvRow[]> {
    return rowsIn(this.#txn, this.#cache.keys.span(part));
  }

  /** Returns the descriptors of one kind in a schema, oldest first. They are found through its name entries. */
  *descriptorsIn<K extends 'table' | 'overloads' | 'publication'>(
    schema: string,
    kind: K,
  ): Steps<Extract<Descriptor, { kind: K }>[]> {
    const isOfKind = (each: Descriptor): each is Extract<Descriptor, { kind: K }> =>
      each.kind === kind;
    if (schema === TEMPORARY_SCHEMA) return (this.#catalog.temporary?.all() ?? []).filter(isOfKind);
    const ids = (yield* this.#catalog.namesIn(schema))
      .filter((each) => each.kind === kind)
      .map(({ id }) => id);
    const found: Descriptor[] = [];
    const bulk = new BulkDecoder();
    for (const row of yield* this.rowsOf(ids.sort((a, b) => a - b))) {
      yield* wait(this.#catalog.pauseIfDue());
      if (row !== undefined) found.push(this.#cache.decoded.of(row, bulk));
    }
    return found.filter(isOfKind).filter((each) => !isLargeObjectTable(each));
  }
}
