/**
 * Reads and writes the schemas, extensions and comments of a database. Unlike descriptors, these entries have no cache
 * and no schema fence, so every access goes through the transaction.
 */
import type { SessionTxn } from '../../../base/kv/kv-txn.ts';
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { FIRST_DATABASE } from '../../functions/system/databases.ts';
import { SHARED_CLASSES } from '../system/oids.ts';
import { requirePermanentSchema } from '../temporary/temporary-checks.ts';
import { TEMPORARY_SCHEMA } from '../temporary/temporary-ids.ts';
import type { CatalogComment, ExtensionEntry, SchemaEntry } from './catalog-entries.ts';
import {
  DROPPED,
  FIRST_SCHEMA,
  SYSTEM_SCHEMAS,
  decodeExtension,
  decodeSchema,
} from './catalog-entries.ts';
import type { DatabaseKeys } from './catalog-keys.ts';
import { FIRST_KEYS } from './catalog-keys.ts';
import { commentsIn, rowsIn } from './catalog-reads.ts';

export class TxnEntries {
  readonly #txn: SessionTxn;
  readonly #database: number;
  readonly #keys: DatabaseKeys;
  /** Writes a new schema version for the database with these keys. It must precede every write. */
  readonly #recordChange: (keys: DatabaseKeys) => Steps<void>;

  constructor(
    txn: SessionTxn,
    { database, keys }: { readonly database: number; readonly keys: DatabaseKeys },
    recordChange: (keys: DatabaseKeys) => Steps<void>,
  ) {
    this.#txn = txn;
    this.#database = database;
    this.#keys = keys;
    this.#recordChange = recordChange;
  }

  *hasSchema(name: string): Steps<boolean> {
    if (SYSTEM_SCHEMAS.includes(name) || name === TEMPORARY_SCHEMA) return true;
    const bytes = yield* wait(this.#txn.get(this.#keys.schema(name), undefined));
    if (bytes === undefined) return name === FIRST_SCHEMA;
    return Buffer.from(bytes).toString('utf8') !== DROPPED;
  }

  /**
   * Returns the stored schema entries, sorted by name. A built-in schema has an entry only if it was changed, for
   * example by a comment.
   */
  *schemas(): Steps<SchemaEntry[]> {
    const rows = yield* rowsIn(this.#txn, this.#keys.span('schemas'));
    return rows.map((row) => decodeSchema(this.#keys, row));
  }

  *extensions(): Steps<ExtensionEntry[]> {
    const rows = yield* rowsIn(this.#txn, this.#keys.span('extensions'));
    return rows.map((row) => decodeExtension(this.#keys, row));
  }

  /** Returns the comments stored for this database, including those on objects that all databases share. */
  *comments(): Steps<CatalogComment[]> {
    const own = yield* commentsIn(this.#txn, this.#keys);
    if (this.#database === FIRST_DATABASE) return own;
    const ofFirst = yield* commentsIn(this.#txn, FIRST_KEYS);
    return [...own, ...ofFirst.filter(({ catalog }) => SHARED_CLASSES.has(catalog))];
  }

  *writeSchema({ name, oid, comment }: SchemaEntry): Steps<void> {
    requirePermanentSchema(name);
    yield* this.#recordChange(this.#keys);
    const value = comment === undefined ? String(oid) : `${oid} ${comment}`;
    yield* wait(this.#txn.put(this.#keys.schema(name), Buffer.from(value, 'utf8'), undefined));
  }

  *writeExtension({ name, oid, schema }: ExtensionEntry): Steps<void> {
    yield* this.#recordChange(this.#keys);
    const value = Buffer.from(`${oid} ${schema}`, 'utf8');
    yield* wait(this.#txn.put(this.#keys.extension(name), value, undefined));
  }

  /** Sets the comment on an object that has no descriptor. An undefined `text` removes the comment. */
  *writeComment({ catalog, object, text }: CatalogComment): Steps<void> {
    const keys = SHARED_CLASSES.has(catalog) ? FIRST_KEYS : this.#keys;
    yield* this.#recordChange(keys);
    const key = keys.comment(catalog, object);
    const value = Buffer.from(`${catalog} ${object} ${text}`, 'utf8');
    yield* wait(
      text === undefined ? this.#txn.delete(key, undefined) : this.#txn.put(key, value, undefined),
    );
  }

  *removeExtension(name: string): Steps<void> {
    yield* this.#recordChange(this.#keys);
    yield* wait(this.#txn.delete(this.#keys.extension(name), undefined));
  }

  *removeSchema(name: string): Steps<void> {
    requirePermanentSchema(name);
    yield* this.#recordChange(this.#keys);
    const key = this.#keys.schema(name);
    if (name === FIRST_SCHEMA) yield* wait(this.#txn.put(key, Buffer.from(DROPPED), undefined));
    else yield* wait(this.#txn.delete(key, undefined));
  }
}
