/** Selects what RESTORE TABLE takes from the backup: the named tables, their descendants, and what they need. */
import type { Steps } from '../../base/steps.ts';
import { otherEnd } from '../catalog/dependencies.ts';
import type { Ownable, Referrer, TableDescriptor } from '../catalog/descriptors.ts';
import { isOwnable, ownedSequenceIds } from '../catalog/descriptors.ts';
import { childIdsOf } from '../catalog/partitions/inheritance-tree.ts';
import type { TriggerDescriptor } from '../catalog/routines/routines.ts';
import { kindOf } from '../catalog/tables/table-kinds.ts';
import { referencesOf } from '../ddl/object-kind.ts';
import type { SchemaEditor } from '../ddl/schema-editor.ts';
import { writtenName } from '../ddl/names/schema-names.ts';
import { SqlError, notSupported } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import { makeOrphansLocal } from '../objects/table/partitions/inheritance-links.ts';
import type { QualifiedName } from '../parser/ast/ast.ts';
import type { RestoredTable } from '../parser/ast/ast-restore.ts';
import { fullName } from '../parser/names/relation-names.ts';
import { isFixedOid } from '../types/enumeration.ts';
import type { BackupDatabase } from './backup-catalog.ts';
import type { LiveObjects } from './live-objects.ts';
import type { Restore } from './restore-plan.ts';
import { EARLIER_TIME_HINT, noteUnfinishedIndexes } from './restore-plan.ts';

export interface SelectedTables {
  /** The tables by id, without their links to tables that are not selected. Foreign keys are unchanged. */
  readonly tables: ReadonlyMap<number, TableDescriptor>;
  /** The new name of each table that the statement lists, or undefined if it keeps its name. */
  readonly listed: ReadonlyMap<number, QualifiedName | undefined>;
}

export interface Needed {
  /** The objects to create, by their ids in the backup. They include the tables. */
  readonly created: ReadonlyMap<number, Ownable>;
  /** The live objects to use, by the ids of their namesakes in the backup. */
  readonly reused: ReadonlyMap<number, Ownable>;
  /** The ids of the objects of which a created descriptor embeds a copy. */
  readonly embedded: ReadonlySet<number>;
}

export function selectTables(
  { ports }: SchemaEditor,
  restore: Restore,
  source: BackupDatabase,
  wanted: readonly RestoredTable[],
): SelectedTables {
  const listed = new Map<number, QualifiedName | undefined>();
  const stored = new Map<number, TableDescriptor>();
  for (const { name, newName } of wanted) {
    if ((name.catalog ?? newName?.catalog) !== undefined) {
      throw notSupported(
        'a table name in RESTORE TABLE cannot include a database',
        "Connect to the target database, and name the backup's database in WITH (database = '...').",
      );
    }
    const table = findTable(restore, source, name, ports.searchPath);
    if (listed.has(table.id)) {
      const message = `table "${writtenName(name)}" is specified more than once`;
      throw new SqlError(SQLSTATE.DUPLICATE_TABLE, message);
    }
    if (table.extensionOid !== undefined && newName === undefined) {
      throw notSupported(
        `cannot restore table ${fullName(table)} on its own, because it belongs to an extension`,
        'Restore it under another name with AS, and copy its rows. Or use RESTORE DATABASE.',
      );
    }
    listed.set(table.id, newName);
    stored.set(table.id, withoutExtension(table));
  }
  // The loop also visits the descendants that it adds.
  for (const table of stored.values()) {
    noteUnfinishedIndexes(restore, source, table.id);
    for (const id of childIdsOf(table)) {
      const child = source.descriptors.get(id);
      if (child?.kind === 'table') stored.set(id, child);
    }
  }
  const tables = new Map<number, TableDescriptor>();
  for (const [id, table] of stored) tables.set(id, detached(restore, table, stored));
  return { tables, listed };
}

function findTable(
  { time }: Restore,
  source: BackupDatabase,
  name: QualifiedName,
  searchPath: readonly string[],
): TableDescriptor {
  for (const schema of name.schema === undefined ? searchPath : [name.schema]) {
    const entry = source.entry(schema, name.name);
    if (entry === undefined) continue;
    const found = source.descriptors.get(entry.id);
    if (entry.kind === 'table' && found?.kind === 'table') return found;
    throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${writtenName(name)}" is not a table`, {
      hint: 'Use RESTORE DATABASE ... AS to restore other kinds of objects.',
    });
  }
  throw new SqlError(
    SQLSTATE.UNDEFINED_TABLE,
    `table "${writtenName(name)}" does not exist in the backup as of ${time}`,
    { hint: EARLIER_TIME_HINT },
  );
}

/** Removes the links to parents and referencing tables that are not restored. */
function detached(
  { notices }: Restore,
  table: TableDescriptor,
  selected: ReadonlyMap<number, TableDescriptor>,
): TableDescriptor {
  const kept = (referrers: readonly Referrer[] = []): Referrer[] | undefined => {
    const left = referrers.filter(({ tableId }) => selected.has(tableId));
    return left.length === 0 ? undefined : left;
  };
  const triggers = table.triggers?.filter((each) => !isInheritedFromOutside(each, table, selected));
  const own = {
    ...table,
    referencedBy: kept(table.referencedBy),
    triggers: triggers?.length === 0 ? undefined : triggers,
  };
  if ((own.referencedBy?.length ?? 0) < (table.referencedBy?.length ?? 0))
    notices.add(`foreign keys of other tables that referenced "${table.name}" are not restored`);
  if (table.family === undefined) return own;
  const parents = table.family.parentIds.flatMap((id) => selected.get(id) ?? []);
  const places = (table.family.places ?? [])
    .filter(({ parentId }) => selected.has(parentId))
    .map((place) => ({ ...place, referrers: kept(place.referrers) }));
  const family = {
    ...table.family,
    parentIds: parents.map(({ id }) => id),
    places: places.length === 0 ? undefined : places,
  };
  if (parents.length === table.family.parentIds.length) return { ...own, family };
  notices.add(`table "${table.name}" is restored without its parent table`);
  const local = <T>(part: T): T => ({ ...part, parentOid: undefined });
  const isAlone = family.key === undefined && parents.length + family.children.length === 0;
  const orphan = {
    ...own,
    columns: [...own.columns],
    checks: [...own.checks],
    family: isAlone ? undefined : family,
    primary: local(own.primary),
    indexes: own.indexes.map(local),
    foreignKeys: own.foreignKeys.map(local),
  };
  makeOrphansLocal(orphan, parents);
  return orphan;
}

/** As in DETACH PARTITION, a partition loses the copies of the triggers of an ancestor that it leaves. */
function isInheritedFromOutside(
  { parentOid }: TriggerDescriptor,
  { family }: TableDescriptor,
  selected: ReadonlyMap<number, TableDescriptor>,
): boolean {
  if (parentOid === undefined) return false;
  const parent = selected.get(family?.parentIds[0] ?? 0);
  const original = parent?.triggers?.find(({ oid }) => oid === parentOid);
  return !parent || !original || isInheritedFromOutside(original, parent, selected);
}

/** Follows the edges that the tables declare. The backup's stored graph is not used, because it may be stale. */
export function* findNeeded(
  { ports }: SchemaEditor,
  source: BackupDatabase,
  tables: ReadonlyMap<number, TableDescriptor>,
  live: LiveObjects,
): Steps<Needed> {
  const created = new Map<number, Ownable>(tables);
  const reused = new Map<number, Ownable>();
  const embedded = new Set<number>();
  const create = (id: number): void => {
    const found = source.descriptors.get(id);
    if (found === undefined || !isOwnable(found) || created.has(id)) return;
    const isOrphan = found.kind === 'sequence' && !tables.has(found.ownedBy?.tableId ?? 0);
    created.set(id, isOrphan ? { ...found, ownedBy: undefined } : found);
  };
  for (const { columns } of tables.values()) columns.flatMap(ownedSequenceIds).forEach(create);
  // The loop also visits the objects that it adds.
  for (const holder of created.values()) {
    yield* ports.yieldIfDue();
    if (holder.kind === 'type' && holder.ranges !== undefined) create(holder.ranges.multirange.oid);
    const withoutKeys = holder.kind === 'table' ? { ...holder, foreignKeys: [] } : holder;
    for (const edge of referencesOf(ports.kinds, withoutKeys)) {
      const id = otherEnd(edge, holder.id);
      const stored = source.descriptors.get(id);
      if (edge.type === 'embedded') embedded.add(id);
      if (stored === undefined || !isOwnable(stored) || created.has(id)) continue;
      const found = yield* live.namesake(id);
      if (found !== undefined) {
        if (!isFixedOid(id) && !(yield* live.canReplace(stored, found, edge)))
          throw unusable(holder, stored, 'has changed since the backup', '');
        reused.set(id, found);
        if (stored.kind === 'type' && stored.ranges && found.kind === 'type' && found.ranges) {
          const other = yield* ports.catalog.descriptorInTxn(found.ranges.multirange.oid);
          if (other?.kind === 'type') reused.set(stored.ranges.multirange.oid, other);
        }
      } else if (stored.kind === 'table' || stored.kind === 'view') {
        const hint = stored.kind === 'table' ? 'Restore both tables with one statement. ' : '';
        throw unusable(holder, stored, 'does not exist', hint);
      } else if ('extensionOid' in stored && stored.extensionOid !== undefined) {
        const hint =
          'Run ALTER EXTENSION with SET SCHEMA or UPDATE, so that its extension provides it. ';
        throw unusable(holder, stored, 'does not exist', hint);
      } else create(id);
    }
  }
  return { created, reused, embedded };
}

function unusable(holder: Ownable, needed: Ownable, problem: string, hint: string): SqlError {
  const named = (object: Ownable): string =>
    `${object.kind === 'routine' ? object.word : kindOf(object)} ${fullName(object)}`;
  return new SqlError(
    SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE,
    `cannot restore ${named(holder)} because ${named(needed)} ${problem}`,
    {
      hint: `${hint}RESTORE DATABASE ... AS restores the whole database under another name, from which you can copy the rows.`,
    },
  );
}

/** The copy of an extension's table is an ordinary table. The original's triggers would act on the live extension. */
function withoutExtension(table: TableDescriptor): TableDescriptor {
  if (table.extensionOid === undefined) return table;
  return { ...table, extensionOid: undefined, initialAcl: undefined, triggers: undefined };
}
