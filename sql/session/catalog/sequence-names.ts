/** The lookups and privilege checks of `nextval` and the other sequence functions. */
import { type Steps, wait } from '../../../base/steps.ts';
import type {
  SequenceDescriptor,
  SequenceValue,
  RelationDescriptor,
} from '../../catalog/descriptors.ts';
import { permissionDenied } from '../../catalog/roles/denials.ts';
import { requirePrivilege } from '../../catalog/roles/relation-privileges.ts';
import { privilegesOfRole } from '../../catalog/roles/role-privileges.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import { SqlError, undefinedTable } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { EvaluationWait } from '../../exec/evaluation-wait.ts';
import { fullName, plainName, relationOfText } from '../../parser/names/relation-names.ts';
import { type KnownSequence, stateOf } from '../../sequences/sequence-numbers.ts';
import type { SequenceNames } from '../state/sequence-state.ts';
import type { CatalogContext, SessionContext } from '../state/session-context.ts';
import {
  findRelation,
  isCurrentDatabase,
  requireSchemaUsage,
  withCatalog,
} from './table-lookup.ts';
import { columnsByName } from '../../catalog/descriptors.ts';
import { allColumnsOf } from '../../pg-catalog/table-parts.ts';
import { keyName } from '../../catalog/namespaces.ts';
import { SchemaMismatch } from '../../../base/kv/kv-errors.ts';
import { TS_MAX } from '../../../base/timestamp.ts';

type SequenceContext = CatalogContext & Pick<SessionContext, 'rights'>;

/** Returns the sequence lookups for `nextval` and related functions, which take SQL identifiers in a string. */
export function sequenceNames(ctx: SequenceContext): SequenceNames {
  let names = SEQUENCE_NAMES.get(ctx);
  if (names === undefined) SEQUENCE_NAMES.set(ctx, (names = newSequenceNames(ctx)));
  return names;
}

/** Every statement needs its session's lookups, and creating generator functions is slow. */
const SEQUENCE_NAMES = new WeakMap<CatalogContext, SequenceNames>();

/** Returns the id of the table that owns a sequence, if the user lacks USAGE on the sequence itself. */
function neededOwnerId(
  ctx: CatalogContext,
  sequence: KnownSequence['descriptor'],
): number | undefined {
  const { oid, isSuperuser } = ctx.settings.config.user;
  if (isSuperuser || sequence.ownedBy === undefined) return undefined;
  const has = privilegesOfRole(ctx.roles, oid).privileges('s', sequence);
  return has.includes('U') ? undefined : sequence.ownedBy.tableId;
}

function* ownerWithId(ctx: CatalogContext, id: number): Steps<KnownSequence['owner']> {
  return (
    ctx.shared.catalogCache.byId(id) ??
    (yield* withCatalog(ctx, (catalog) => catalog.newest.byId(id)))
  );
}

function newSequenceNames(ctx: SequenceContext): SequenceNames {
  const isCurrent = (database: string): boolean => isCurrentDatabase(ctx, database);
  return {
    *sequence(name: string): Steps<KnownSequence> {
      const { schema, name: relation } = relationOfText(name, isCurrent);
      const schemas = schema === undefined ? ctx.settings.config.searchPath : [schema];
      // Outside a transaction block, a cached descriptor saves opening a transaction for the lookup.
      if (ctx.block === undefined && ctx.temporary.byName(relation) === undefined) {
        const descriptor = ctx.shared.catalogCache.inPath(schemas, relation);
        if (descriptor?.kind === 'sequence' && neededOwnerId(ctx, descriptor) === undefined)
          return { descriptor, isOwn: false };
      }
      const found = yield* withCatalog(ctx, (catalog) =>
        catalog.newestOrUncommitted(schemas, relation),
      );
      // The lookup may have brought a revocation mark. An abort after the call would waste a number.
      if (ctx.block?.txn.snapshotTs === undefined) yield* wait(ctx.rights.afterRead(TS_MAX));
      if (found === undefined) throw undefinedTable(plainName(name));
      const { descriptor, isOwn } = found;
      if (descriptor.kind !== 'sequence')
        throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `"${relation}" is not a sequence`);
      const id = neededOwnerId(ctx, descriptor);
      const owner = id === undefined ? undefined : yield* ownerWithId(ctx, id);
      return { descriptor, isOwn, owner };
    },
    requirePrivilege(descriptor, letters, owner): void {
      if (ctx.block?.isReadOnly === true && letters.includes('w') && !isTemporary(descriptor)) {
        const message = `cannot execute ${letters === 'w' ? 'setval' : 'nextval'}() in a read-only transaction`;
        throw new SqlError(SQLSTATE.READ_ONLY_SQL_TRANSACTION, message);
      }
      const { oid, isSuperuser } = ctx.settings.config.user;
      if (isSuperuser) return;
      const privileges = privilegesOfRole(ctx.roles, oid);
      const has = privileges.privileges('s', descriptor);
      if (Array.from(letters).some((letter) => has.includes(letter))) return;
      // The INSERT privilege on a table is enough to use the sequence of its identity column.
      const { tableId, columnId } = descriptor.ownedBy ?? {};
      const table =
        tableId === undefined ? undefined : (ctx.shared.catalogCache.byId(tableId) ?? owner);
      const column =
        table?.kind === 'table' ? table.columns.find(({ id }) => id === columnId) : undefined;
      if (table?.kind !== 'table' || column?.identity === undefined || !letters.includes('U')) {
        throw permissionDenied('sequence', descriptor.name);
      }
      requirePrivilege(privileges, table, 'a', []);
    },
    checkSchemaUsage(name): void {
      const { oid, isSuperuser } = ctx.settings.config.user;
      if (isSuperuser || !name.includes('.')) return;
      const { schema } = relationOfText(name);
      if (schema === undefined || privilegesOfRole(ctx.roles, oid).canUse(schema)) return;
      throw new EvaluationWait(() => throwSchemaError(ctx, schema));
    },
    *confirmRights({ descriptor, isOwn }): Steps<void> {
      if (isOwn) return;
      const { id, version } = descriptor;
      const now = yield* withCatalog(ctx, (catalog) => catalog.newest.readById(id));
      // That read has gathered, so the node has the mark of every earlier revocation.
      yield* wait(ctx.rights.afterRead(TS_MAX));
      if (now?.version !== version && !ctx.settings.config.user.isSuperuser)
        throw new SchemaMismatch(id, now?.version ?? 0);
    },
    forget: (id) => ctx.shared.catalogCache.forget(id),
    *sequenceById(id): Steps<SequenceDescriptor | undefined> {
      const found = yield* withCatalog(ctx, (catalog) => catalog.byId(id));
      return found?.kind === 'sequence' ? found : undefined;
    },
    *valueBeforeRestart(sequence): Steps<SequenceValue | undefined> {
      if (ctx.block?.isReadOnly !== true || isTemporary(sequence)) return undefined;
      const { catalog, txn } = ctx.block;
      const entry = yield* catalog.withoutReadSet(
        catalog.nameInTxn(sequence.schema, sequence.name),
      );
      const then = entry && (yield* catalog.withoutReadSet(catalog.descriptorInTxn(entry.id)));
      catalog.refresh();
      if (then?.kind !== 'sequence') return undefined;
      // `sequence` may be from a stale cache.
      const newest = yield* catalog.newest.readById(then.id);
      const now = newest?.kind === 'sequence' ? newest : undefined;
      if (then.stateId === sequence.stateId && then.stateId === now?.stateId) return undefined;
      if (then.id !== sequence.id) this.requirePrivilege(now ?? then, 'r');
      return stateOf(then, yield* wait(txn.get(catalog.keys.sequence(then.stateId), undefined)));
    },
    *serialSequence(table: string, column: string): Steps<string | null> {
      const { schema, name: relation } = relationOfText(table, isCurrent);
      const found = yield* findRelation(ctx, schema, relation);
      const names =
        found === undefined ? yield* otherColumnNames(ctx, schema, relation) : columnNamesOf(found);
      if (names === undefined) throw undefinedTable(plainName(table));
      if (!names.includes(column)) {
        throw new SqlError(
          SQLSTATE.UNDEFINED_COLUMN,
          `column "${column}" of relation "${relation}" does not exist`,
        );
      }
      if (found?.kind !== 'table') return null;
      const id = found.columns.find((c) => c.name === column && !c.isHidden)?.ownedSequenceId;
      if (id === undefined) return null;
      const sequence = yield* withCatalog(ctx, (catalog) => catalog.byId(id));
      return sequence === undefined ? null : fullName(sequence);
    },
  };
}

function columnNamesOf(relation: RelationDescriptor): readonly string[] {
  if (relation.kind === 'sequence') return ['last_value', 'log_cnt', 'is_called'];
  return columnsByName(relation).map(({ name }) => name);
}

/** Returns the column names of an index or a composite type, which `findRelation` does not find. */
function otherColumnNames(
  ctx: CatalogContext,
  schema: string | undefined,
  name: string,
): Steps<readonly string[] | undefined> {
  const schemas = schema === undefined ? ctx.settings.config.searchPath : [schema];
  return withCatalog(ctx, function* (catalog) {
    for (const each of schemas) {
      const entry = yield* catalog.nameInTxn(each, name);
      const table = entry && (yield* catalog.byId(entry.id));
      if (table?.kind !== 'table') continue;
      const index = [table.primary, ...table.indexes].find((other) => other.name === name);
      return (
        index &&
        allColumnsOf(index).map(
          ({ columnId }) => table.columns.find(({ id }) => id === columnId)?.name ?? 'expr',
        )
      );
    }
    const type = yield* catalog.inPath(schemas, keyName('type', name));
    return type?.kind === 'type' ? type.attributes?.map((attribute) => attribute.name) : undefined;
  });
}

/** Throws the error for a schema that the user cannot use: permission denied if it exists, and 3F000 otherwise. */
function* throwSchemaError(ctx: CatalogContext, schema: string): Steps<void> {
  yield* requireSchemaUsage(ctx, schema);
  throw new SqlError(SQLSTATE.INVALID_SCHEMA_NAME, `schema "${schema}" does not exist`);
}
