/**
 * Propagates the indexes and foreign keys of a partitioned table to its partitions. Each partition has its own copy,
 * called a part, which does the actual work. If a partition already has an equivalent index or key, that one is
 * attached instead.
 */
import type { Steps } from '../../../../base/steps.ts';
import type {
  ForeignKeyDescriptor,
  IndexDescriptor,
  TableDescriptor,
} from '../../../catalog/descriptors.ts';
import { namedIndexes } from '../../../catalog/descriptors.ts';
import { columnIdIn } from '../../../catalog/partitions/inheritance-tree.ts';
import { applyAction } from '../alter-table.ts';
import type { Alteration } from '../alteration.ts';
import { withEnforcement } from '../constraints/foreign-keys.ts';
import { copyIndex } from '../copy-table.ts';
import type { Reference } from '../constraints/foreign-keys.ts';
import { routinesAmong } from '../../../catalog/routines/called-routines.ts';
import { nativeRoutine } from '../../../extensions/all-extensions.ts';
import type { Embedded } from '../../../types/sql-type.ts';
import { canonicalSql } from '../../../compile/explicit-form.ts';

/** The fields that do not affect what an index or foreign key does. They are ignored when testing for equivalence. */
// prettier-ignore
const IGNORED_FIELDS: ReadonlySet<string> = new Set([
  'id', 'oid', 'name', 'comment', 'constraintOid', 'constraintComment', 'parentOid', 'training',
  'isConstraint', 'isPrimaryKey', 'isClustered', 'isReplicaIdentity', 'lacksParts', 'parameters', 'collation',
  'hasIntervalKeys',
]);

/**
 * Returns a canonical string that is equal for equivalent indexes or foreign keys. Columns are identified by name,
 * because their ids differ between tables.
 */
function canonicalDefinitionOf(
  table: TableDescriptor,
  part: IndexDescriptor | ForeignKeyDescriptor,
): string {
  const nameOf = (id: unknown): unknown => table.columns.find((each) => each.id === id)?.name;
  return JSON.stringify(part, (key, value: unknown) => {
    if (IGNORED_FIELDS.has(key) || value === false) return undefined;
    if (key === 'columnId') return nameOf(value);
    if ((key === 'sql' || key === 'where') && typeof value === 'string')
      return canonicalSql(table, value);
    if (key === 'types' || key === 'whereTypes') {
      // The text identifies everything but the overloads of user-defined routines.
      const own = routinesAmong((value ?? []) as Embedded[]).filter((each) => !nativeRoutine(each));
      return own.length === 0 ? undefined : own;
    }
    if (Array.isArray(value)) {
      const areOwn = ['columnIds', 'setColumnIds', 'includedIds'].includes(key);
      return value.length === 0 ? undefined : areOwn ? value.map(nameOf) : (value as unknown);
    }
    if (typeof value !== 'object' || value === null) return value;
    return Object.fromEntries(Object.entries(value).sort(([a], [b]) => (a < b ? -1 : 1)));
  });
}

export interface IndexOf {
  readonly table: TableDescriptor;
  readonly index: IndexDescriptor;
}

export function isSameIndex(a: IndexOf, b: IndexOf): boolean {
  return canonicalDefinitionOf(a.table, a.index) === canonicalDefinitionOf(b.table, b.index);
}

/**
 * Makes a partition's indexes match its parent's, and returns true if anything changed. `isNew` is true if the table
 * has just become a partition.
 */
export function* propagateIndexes(
  alteration: Alteration,
  parent: TableDescriptor,
  isNew: boolean,
): Steps<boolean> {
  const { before, builder } = alteration;
  const wanted = namedIndexes(parent);
  const hasDropped = yield* dropOrphanedParts(alteration, [parent]);
  const missing = wanted.filter(({ oid, lacksParts }) => {
    const isDue = isNew || lacksParts !== true;
    return isDue && !namedIndexes(before).some(({ parentOid }) => parentOid === oid);
  });
  for (const index of missing) {
    const same = namedIndexes(builder).find((own) => {
      const isFit = own.parentOid === undefined && (own.isConstraint || !index.isConstraint);
      return isFit && isSameIndex({ table: before, index: own }, { table: parent, index });
    });
    const { name } = same ?? (yield* makePart(alteration, { table: parent, index }));
    builder.changeIndex(name, (part) => ({ ...part, parentOid: index.oid, lacksParts: undefined }));
  }
  return hasDropped || missing.length > 0;
}

/**
 * Drops the indexes and foreign keys whose counterparts in the parent no longer exist. Returns true if there were any.
 */
export function* dropOrphanedParts(
  alteration: Alteration,
  parents: readonly TableDescriptor[],
): Steps<boolean> {
  const { builder } = alteration;
  const wanted = parents.flatMap((parent) => [...namedIndexes(parent), ...parent.foreignKeys]);
  const isOrphaned = ({ parentOid }: IndexDescriptor | ForeignKeyDescriptor): boolean =>
    parentOid !== undefined && !wanted.some(({ oid }) => oid === parentOid);
  const hasAny = [...namedIndexes(builder), ...builder.foreignKeys].some(isOrphaned);
  builder.foreignKeys = builder.foreignKeys.filter((key) => !isOrphaned(key));
  for (const index of namedIndexes(builder).filter(isOrphaned)) yield* dropPart(alteration, index);
  return hasAny;
}

function* dropPart(alteration: Alteration, { name, isConstraint }: IndexDescriptor): Steps<void> {
  const { editor, builder } = alteration;
  if (isConstraint) {
    const how = { ifExists: false, cascade: false, position: 0 };
    yield* applyAction(alteration, {
      kind: 'drop constraint',
      name: { name, position: 0 },
      ...how,
    });
    return;
  }
  builder.indexes = builder.indexes.filter((other) => other.name !== name);
  yield* editor.ports.catalog.removeName(builder.schema, name);
}

function* makePart(
  alteration: Alteration,
  { table: source, index }: IndexOf,
): Steps<IndexDescriptor> {
  const { editor, builder } = alteration;
  const part = yield* copyIndex(editor, builder, { source, index }, []);
  yield* editor.takeName(builder.schema, part.name, { kind: 'index', id: builder.id });
  if (index !== source.primary) alteration.newIndexes.push(part);
  else {
    // A new primary key requires rewriting the rows under their new keys.
    builder.primary = { ...builder.primary, id: builder.newIndexId() };
    alteration.rewrite ??= new Map();
  }
  return part;
}

/**
 * Gives a partition its parent's foreign keys, and returns true if anything changed. Newly created keys are appended to
 * `unverified`.
 */
export function propagateForeignKeys(
  alteration: Alteration,
  parent: TableDescriptor,
  unverified: Reference[],
): boolean {
  const { before, builder } = alteration;
  builder.foreignKeys = builder.foreignKeys.map((own) => {
    const key = parent.foreignKeys.find(({ oid }) => oid === own.parentOid);
    if (key === undefined) return own;
    const timed = key.timing === own.timing ? own : { ...own, timing: key.timing };
    const changed = withEnforcement(timed, !key.isNotEnforced);
    if (changed !== timed) unverified.push({ from: before, key: changed });
    return changed;
  });
  for (const key of parent.foreignKeys) {
    if (builder.foreignKeys.some(({ parentOid }) => parentOid === key.oid)) continue;
    const same = builder.foreignKeys.find((own) => {
      return (
        own.parentOid === undefined &&
        canonicalDefinitionOf(before, own) === canonicalDefinitionOf(parent, key)
      );
    });
    const part = { ...(same ?? newKey(alteration, parent, key)), parentOid: key.oid };
    builder.foreignKeys = [...builder.foreignKeys.filter((own) => own !== same), part];
    if (same === undefined) unverified.push({ from: before, key: part });
  }
  const { foreignKeys: had } = before;
  const { foreignKeys: has } = builder;
  return has.length !== had.length || has.some((key, i) => key !== had[i]);
}

function newKey(
  { builder }: Alteration,
  parent: TableDescriptor,
  key: ForeignKeyDescriptor,
): ForeignKeyDescriptor {
  const ownId = (id: number): number => columnIdIn(builder, parent, id);
  const names = key.columnIds.flatMap((id) => parent.columns.find((c) => c.id === id)?.name ?? []);
  return {
    ...key,
    oid: undefined,
    comment: undefined,
    name: builder.hasConstraint(key.name) ? builder.chooseConstraintName(names, 'fkey') : key.name,
    columnIds: key.columnIds.map(ownId),
    setColumnIds: key.setColumnIds?.map(ownId),
  };
}
