/**
 * Reads the catalog of a backup into memory. A restore takes only what is read here, and the rows of the indexes that
 * these descriptors list. Dropped indexes and the rows of another restore that was running are therefore left behind.
 */
import { must } from '../../base/assert.ts';
import type { BackupSnapshot, ReserveMemory } from '../../base/kv/backups.ts';
import type { KvRow } from '../../base/kv/kv-txn.ts';
import type { Span } from '../../base/span.ts';
import { pointSpan } from '../../base/span.ts';
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import type { SequenceDescriptor, SequenceValue } from '../catalog/descriptors.ts';
import { nameEntriesOf } from '../catalog/namespaces.ts';
import type { RolesDescriptor } from '../catalog/roles/roles-descriptor.ts';
import { INITIAL_ROLES, ROLES_ID } from '../catalog/roles/roles-descriptor.ts';
import type { CatalogPart } from '../catalog/store/catalog-keys.ts';
import { DatabaseKeys, FIRST_KEYS, SUBSCRIPTIONS_SPAN } from '../catalog/store/catalog-keys.ts';
import type { NameEntry } from '../catalog/store/descriptor-codec.ts';
import { decodeDescriptor } from '../catalog/store/descriptor-codec.ts';
import { hasGraphStamp } from '../catalog/store/schema-version.ts';
import type {
  CatalogComment,
  ExtensionEntry,
  SchemaEntry,
} from '../catalog/store/catalog-entries.ts';
import { decodeComment, decodeExtension, decodeSchema } from '../catalog/store/catalog-entries.ts';
import { SHARED_CLASSES } from '../catalog/system/oids.ts';
import { withLinkedNames } from '../migrations/catalog-migration.ts';
import type { LocalDescriptor } from '../objects/database/contents.ts';

export interface BackupSource {
  readonly snapshot: BackupSnapshot;
  readonly reserve: ReserveMemory;
  /** Counts one object as processed, and yields to the event loop if the session's time slice is over. */
  yieldIfDue(): Steps<void>;
  /** Converts the stored state of a sequence into one that continues after all values that any node had reserved. */
  closedSequenceState(row: Uint8Array): SequenceState;
}

interface SequenceState extends SequenceValue {
  readonly row: Uint8Array;
}

/** What all databases of a backup share. */
export interface BackupCluster {
  readonly roles: RolesDescriptor;
  /** The comments on roles and databases. */
  readonly comments: readonly CatalogComment[];
  readonly subscriptionRows: readonly KvRow[];
}

export class BackupDatabase {
  readonly oid: number;
  readonly descriptors = new Map<number, LocalDescriptor>();
  readonly schemas: SchemaEntry[] = [];
  readonly extensions: ExtensionEntry[] = [];
  readonly comments: CatalogComment[] = [];
  /** The states of the sequences, by `stateId`. */
  readonly sequenceStates = new Map<string, SequenceState>();
  /** The names of the indexes that were still being built, by table id. The descriptors here do not have them. */
  readonly unfinishedIndexes = new Map<number, readonly string[]>();
  /** True if an older release changed the schema last, so that stored SQL may lack the ids of what it names. */
  isGraphStale = true;
  readonly #names = new Map<string, NameEntry>();

  constructor(oid: number) {
    this.oid = oid;
  }

  entry(schema: string, name: string): NameEntry | undefined {
    return this.#names.get(`${schema}\0${name}`);
  }

  /** A sequence has no state until it is first used. */
  sequenceValue({ stateId, first, start }: SequenceDescriptor): SequenceValue {
    return this.sequenceStates.get(stateId) ?? { last: first ?? start, isCalled: false };
  }

  add(descriptor: LocalDescriptor): void {
    const { id, schema } = descriptor;
    let usable = descriptor;
    if (descriptor.kind === 'table' && descriptor.indexes.some(({ isBuilding }) => isBuilding)) {
      const { indexes } = descriptor;
      const names = indexes.flatMap(({ isBuilding, name }) => (isBuilding ? name : []));
      this.unfinishedIndexes.set(id, names);
      usable = { ...descriptor, indexes: indexes.filter(({ isBuilding }) => !isBuilding) };
    }
    this.descriptors.set(id, usable);
    for (const [name, entry] of nameEntriesOf(usable)) this.#names.set(`${schema}\0${name}`, entry);
  }
}

/** Estimates the memory of a catalog row of `bytes` once it is decoded. */
function decodedBytes(bytes: number): number {
  return 2 * bytes + 256;
}

/** Estimates the further memory that publishing it takes: the copies in the plans, and its names, edges and fence. */
export function publishedBytes(bytes: number): number {
  return 3 * bytes + 3072;
}

type Reader = readonly [span: Span, read: (row: KvRow) => unknown];

export function* readCluster(source: BackupSource): Steps<BackupCluster> {
  let roles = INITIAL_ROLES;
  const comments: CatalogComment[] = [];
  const subscriptionRows: KvRow[] = [];
  const readRoles = ({ value }: KvRow): void => {
    const found = decodeDescriptor(value);
    if (found.kind === 'roles') roles = found;
  };
  yield* readAll(source, [
    [pointSpan(FIRST_KEYS.descriptor(ROLES_ID)), readRoles],
    [FIRST_KEYS.span('comments'), (row) => comments.push(decodeComment(row))],
    [
      SUBSCRIPTIONS_SPAN,
      ({ key, value }) => subscriptionRows.push({ key, value: Buffer.from(value) }),
    ],
  ]);
  const shared = comments.filter(({ catalog }) => SHARED_CLASSES.has(catalog));
  return { roles, comments: shared, subscriptionRows };
}

/** With `arePublished`, it also reserves the memory for publishing all objects, so that it fails early. */
export function* readDatabases(
  source: BackupSource,
  oids: readonly number[],
  arePublished = false,
): Steps<BackupDatabase[]> {
  const databases = oids.map((oid) => new BackupDatabase(oid));
  yield* readAll(
    source,
    databases.flatMap((database) => readersOf(source, database)),
    arePublished,
  );
  for (const database of databases) if (database.isGraphStale) yield* linkNames(source, database);
  return databases;
}

function readersOf(source: BackupSource, database: BackupDatabase): Reader[] {
  const keys = new DatabaseKeys(database.oid);
  const reader = (part: CatalogPart, read: Reader[1]): Reader => [keys.span(part), read];
  return [
    reader('descriptors', ({ value }) => {
      const descriptor = decodeDescriptor(value);
      if (descriptor.kind !== 'roles') database.add(descriptor);
    }),
    reader('schemas', (row) => database.schemas.push(decodeSchema(keys, row))),
    reader('extensions', (row) => database.extensions.push(decodeExtension(keys, row))),
    reader('comments', (row) => {
      const comment = decodeComment(row);
      if (!SHARED_CLASSES.has(comment.catalog)) database.comments.push(comment);
    }),
    reader('sequences', ({ key, value }) =>
      database.sequenceStates.set(keys.restOf(key), source.closedSequenceState(value)),
    ),
    reader('version', ({ value }) => (database.isGraphStale = !hasGraphStamp(value))),
  ];
}

/** Passes each row to the reader of its span, in one pass over the backup. */
function* readAll(
  source: BackupSource,
  given: readonly Reader[],
  arePublished = false,
): Steps<void> {
  const readers = given.toSorted(([a], [b]) => (a.start < b.start ? -1 : 1));
  const cursor = source.snapshot.read(readers.map(([span]) => span));
  try {
    let at = 0;
    for (let rows = yield* wait(cursor.next()); rows; rows = yield* wait(cursor.next())) {
      while (must(readers[at])[0].end <= rows.key(0)) at++;
      const [, read] = must(readers[at]);
      for (let i = 0; i < rows.count; i++) {
        yield* source.yieldIfDue();
        const bytes = rows.sizeOf(i, i + 1);
        source.reserve(decodedBytes(bytes) + (arePublished ? publishedBytes(bytes) : 0));
        read({ key: rows.key(i), value: rows.value(i) });
      }
    }
  } finally {
    cursor.close();
  }
}

/** Records the relations that defaults and checks name, which an older release does not do. */
function* linkNames(source: BackupSource, database: BackupDatabase): Steps<void> {
  const names = {
    nameInTxn: (schema: string, name: string) => wait(database.entry(schema, name)),
    hasDropped: () => false,
  };
  for (const [id, stored] of database.descriptors) {
    yield* source.yieldIfDue();
    const linked = yield* withLinkedNames(names, stored);
    if (linked.kind !== 'roles') database.descriptors.set(id, linked);
  }
}
