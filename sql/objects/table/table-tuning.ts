/**
 * The physical tuning actions of ALTER TABLE and ALTER INDEX, such as SET STORAGE and CLUSTER ON. They are validated as
 * in PostgreSQL and recorded for the system catalogs, but they do not affect any row.
 */
import type { Steps } from '../../../base/steps.ts';
import type {
  ColumnDescriptor,
  IndexDescriptor,
  TableDescriptor,
} from '../../catalog/descriptors.ts';
import { typeLayout } from '../../catalog/system/type-facts.ts';
import { TableBuilder } from '../../catalog/tables/table-builder.ts';
import type { ColumnTuning } from '../../catalog/tables/tuning.ts';
import { SqlError, notSupported, invalidParameterValue } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { AlterTableAction, StorageParameter } from '../../parser/ast/ast-schema.ts';
import type {
  ColumnTuningChange,
  ReplicaIdentity,
  Tuning,
} from '../../parser/ast/ast-maintenance.ts';
import { displayName } from '../../types/type-registry.ts';
import { referencesTo } from './constraints/foreign-keys.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { checkAccessMethod, checkIndexParameters, checkTablespace } from './storage-parameters.ts';
import { isTemporary } from '../../catalog/temporary/temporary-ids.ts';
import { isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import { requireNotListed } from '../publication/publications.ts';

const STATISTICS_TARGET_MAX = 10_000;
const STORAGES: ReadonlyMap<string, string> = new Map([
  ['plain', 'p'],
  ['external', 'e'],
  ['extended', 'x'],
  ['main', 'm'],
]);
const COMPRESSIONS: ReadonlyMap<string, string> = new Map([
  ['default', ''],
  ['pglz', 'p'],
  ['lz4', 'l'],
]);

export function* tune(editor: SchemaEditor, builder: TableBuilder, tuning: Tuning): Steps<void> {
  switch (tuning.kind) {
    case 'set logged':
    case 'set unlogged':
      yield* setLogged(editor, builder, tuning.kind === 'set logged');
      break;
    case 'set tablespace':
      checkTablespace(tuning.name);
      break;
    case 'set access method':
      checkAccessMethod(tuning.name);
      break;
    case 'set without oids':
      break;
    case 'set without cluster':
      mark(builder, 'isClustered', undefined);
      break;
    case 'cluster on':
      clusterOn(builder, tuning.name);
      break;
    case 'replica identity':
      setReplicaIdentity(builder, tuning.identity);
      break;
    case 'of column':
      if (typeof tuning.column === 'number') {
        throw notSupported('cannot refer to non-index column by number');
      }
      tuneColumn(editor, builder, builder.requireColumn(tuning.column), tuning.change);
  }
}

function nameOfTuning(tuning: Tuning): string {
  const words =
    tuning.kind === 'of column' ? `alter column ... ${tuning.change.kind}` : tuning.kind;
  return words.toUpperCase();
}

/** Runs SET LOGGED or SET UNLOGGED. A logged table must not have a foreign key to an unlogged table. */
function* setLogged(editor: SchemaEditor, builder: TableBuilder, isLogged: boolean): Steps<void> {
  const table = builder.finish();
  if (isTemporary(table)) {
    const message = `cannot change logged status of table "${table.name}" because it is temporary`;
    throw new SqlError(SQLSTATE.INVALID_TABLE_DEFINITION, message);
  }
  if (!isLogged) yield* requireNotListed(editor, table);
  const ids = isLogged
    ? table.foreignKeys.map((key) => key.referencedTableId)
    : (yield* referencesTo(editor, table)).map(({ from }) => from.id);
  for (const id of ids.filter((each) => each !== table.id)) {
    const other = yield* editor.ports.catalog.descriptorInTxn(id);
    if (other?.kind !== 'table' || (other.traits?.isUnlogged === true) !== isLogged) continue;
    const [wanted, found] = isLogged ? ['logged', 'unlogged'] : ['unlogged', 'logged'];
    throw new SqlError(
      SQLSTATE.INVALID_TABLE_DEFINITION,
      `could not change table "${table.name}" to ${wanted} because it references ${found} table "${other.name}"`,
    );
  }
  // Logging is a property of storage, and a partitioned table has no storage. PostgreSQL leaves it unchanged too.
  if (!isPartitioned(table)) builder.setTraits({ isUnlogged: isLogged ? undefined : true });
}

export function clusterOn(builder: TableBuilder, name: string): void {
  if (indexNamed(builder, name).where !== undefined) {
    throw notSupported(`cannot cluster on partial index "${name}"`);
  }
  mark(builder, 'isClustered', name);
}

function setReplicaIdentity(builder: TableBuilder, identity: ReplicaIdentity): void {
  if (typeof identity === 'string') {
    builder.setTraits({ replicaIdentity: identity === 'default' ? undefined : identity });
    mark(builder, 'isReplicaIdentity', undefined);
    return;
  }
  const { name, isUnique, isTemporal, timing, columns, where, isBuilding } = indexNamed(
    builder,
    identity.index,
  );
  const unfit = (what: string): string => `cannot use ${what} index "${name}" as replica identity`;
  if (timing !== undefined) throw notSupported(unfit('non-immediate'));
  if (!isUnique && !isTemporal) throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, unfit('non-unique'));
  if (columns.some((key) => key.expression)) throw notSupported(unfit('expression'));
  if (where !== undefined) throw notSupported(unfit('partial'));
  if (isBuilding === true) throw notSupported(unfit('invalid'));
  const nullable = builder.columns.find(
    ({ id, isNotNull }) => !isNotNull && columns.some(({ columnId }) => columnId === id),
  );
  if (nullable !== undefined) {
    throw new SqlError(
      SQLSTATE.WRONG_OBJECT_TYPE,
      `index "${name}" cannot be used as replica identity because column "${nullable.name}" is nullable`,
    );
  }
  builder.setTraits({ replicaIdentity: 'index' });
  mark(builder, 'isReplicaIdentity', name);
}

export function indexNamed(
  table: Pick<TableDescriptor, 'name' | 'primary' | 'hasPrimaryKey' | 'indexes'>,
  name: string,
): IndexDescriptor {
  const all = table.hasPrimaryKey ? [table.primary, ...table.indexes] : table.indexes;
  const index = all.find((each) => each.name === name);
  if (index !== undefined) return index;
  const message = `index "${name}" for table "${table.name}" does not exist`;
  throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
}

/** Sets the flag on the index named `chosen`, and clears it on all other indexes of the table. */
function mark(
  builder: TableBuilder,
  role: 'isClustered' | 'isReplicaIdentity',
  chosen: string | undefined,
): void {
  for (const { name } of [builder.primary, ...builder.indexes]) {
    builder.changeIndex(name, (index) => ({
      ...index,
      [role]: name === chosen ? true : undefined,
    }));
  }
}

export function tuneColumn(
  editor: SchemaEditor,
  builder: TableBuilder,
  column: ColumnDescriptor,
  change: ColumnTuningChange,
): ColumnDescriptor {
  const tuned = { ...column, tuning: { ...column.tuning, ...tuningOf(editor, column, change) } };
  builder.replaceColumn(tuned);
  return tuned;
}

function tuningOf(
  editor: SchemaEditor,
  { type, tuning }: ColumnDescriptor,
  change: ColumnTuningChange,
): ColumnTuning {
  const isPlain = typeLayout(type).storage === 'p';
  const ofType = `column data type ${displayName(type)}`;
  switch (change.kind) {
    case 'set statistics':
      return { statisticsTarget: statisticsTarget(editor, change.target) };
    case 'set storage': {
      if (change.name === 'default') return { storage: undefined };
      const storage = STORAGES.get(change.name);
      if (storage === undefined)
        throw invalidParameterValue(`invalid storage type "${change.name}"`);
      if (isPlain && storage !== 'p') throw notSupported(`${ofType} can only have storage PLAIN`);
      return { storage };
    }
    case 'set compression': {
      const compression = COMPRESSIONS.get(change.name);
      if (isPlain && compression !== '')
        throw notSupported(`${ofType} does not support compression`);
      if (compression === undefined)
        throw invalidParameterValue(`invalid compression method "${change.name}"`);
      return { compression };
    }
    default: {
      const added = change.kind === 'set' ? change.parameters.map(columnOption) : [];
      return { options: optionsAfter(tuning?.options, change.parameters, added) };
    }
  }
}

/**
 * Updates a list of `name=value` options: removes those in `named` and appends `added`. Returns undefined if none
 * remain.
 */
function optionsAfter(
  before: readonly string[] = [],
  named: readonly StorageParameter[],
  added: readonly string[],
): readonly string[] | undefined {
  const kept = before.filter((option) => !named.some(({ name }) => option.startsWith(`${name}=`)));
  return kept.length + added.length === 0 ? undefined : [...kept, ...added];
}

function columnOption({ name, value = 'true' }: StorageParameter): string {
  if (name !== 'n_distinct' && name !== 'n_distinct_inherited') {
    throw invalidParameterValue(`unrecognized parameter "${name}"`);
  }
  if (Number.isNaN(Number(value))) {
    throw invalidParameterValue(`invalid value for floating point option "${name}": ${value}`);
  }
  if (Number(value) < -1)
    throw invalidParameterValue(`value ${value} out of bounds for option "${name}"`);
  return `${name}=${value}`;
}

export function statisticsTarget({ ports }: SchemaEditor, target: number): number {
  if (target < -1) throw invalidParameterValue(`statistics target ${target} is too low`);
  if (target <= STATISTICS_TARGET_MAX) return target;
  const message = `lowering statistics target to ${STATISTICS_TARGET_MAX}`;
  ports.warn(SQLSTATE.INVALID_PARAMETER_VALUE, message);
  return STATISTICS_TARGET_MAX;
}

/** Runs an ALTER INDEX action other than RENAME and ATTACH PARTITION. */
export function* tuneIndex(
  editor: SchemaEditor,
  { table, name }: { readonly table: TableDescriptor; readonly name: string },
  action: AlterTableAction,
): Steps<void> {
  yield* editor.requireOwner(table, { kind: 'index', name });
  const tuning = action.kind === 'tuning' ? action.tuning : undefined;
  if (action.kind === 'set storage') {
    if (isPartitioned(table)) throw cannotAlter(action, name, 'partitioned indexes');
    const index = indexNamed(table, name);
    if (!action.reset) checkIndexParameters(action.parameters, index.method);
    const given = action.parameters.map((each) => `${each.name}=${each.value ?? 'true'}`);
    const parameters = optionsAfter(index.parameters, action.parameters, action.reset ? [] : given);
    const builder = TableBuilder.change(table);
    builder.changeIndex(name, () => ({ ...index, parameters }));
    yield* editor.write(builder.finish());
  } else if (action.kind === 'owner to') {
    const hint = "Change the ownership of the index's table, instead.";
    editor.ports.warn(SQLSTATE.WRONG_OBJECT_TYPE, `cannot change owner of index "${name}"`, hint);
  } else if (tuning?.kind === 'set tablespace') {
    checkTablespace(tuning.name);
  } else if (tuning?.kind === 'of column' && tuning.change.kind === 'set statistics') {
    statisticsTarget(editor, tuning.change.target);
    mustBeExpression(table, indexNamed(table, name), tuning.column);
  } else throw cannotAlter(action, name, 'indexes');
}

function mustBeExpression(
  table: TableDescriptor,
  { name, columns }: IndexDescriptor,
  number: string | number,
): void {
  if (typeof number === 'string') {
    throw notSupported(
      'specifying an index column by name is not supported',
      'Specify the column number instead.',
    );
  }
  const key = columns[number - 1];
  if (key === undefined) {
    const message = `column number ${number} of relation "${name}" does not exist`;
    throw new SqlError(SQLSTATE.UNDEFINED_COLUMN, message);
  }
  const column = table.columns.find(({ id }) => id === key.columnId);
  if (column === undefined) return;
  throw notSupported(
    `cannot alter statistics on non-expression column "${column.name}" of index "${name}"`,
    'Alter statistics on table column instead.',
  );
}

const MATERIALIZED_VIEW_ACTIONS: readonly AlterTableAction['kind'][] = [
  'rename table',
  'rename column',
  'set schema',
  'owner to',
  'set storage',
  'leader preference',
];

/**
 * Rejects ALTER actions that a materialized view does not support. Its query defines its columns, and it has no
 * constraints.
 */
export function checkMaterializedViewAction(
  { name }: TableDescriptor,
  action: AlterTableAction,
): void {
  const isAllowed =
    action.kind === 'tuning'
      ? !action.tuning.kind.endsWith('logged')
      : MATERIALIZED_VIEW_ACTIONS.includes(action.kind);
  if (!isAllowed) throw cannotAlter(action, name, 'materialized views');
}

/**
 * Returns the error for an ALTER action that the relation does not support. `kinds` is the relation kind in the plural,
 * such as "views".
 */
export function cannotAlter(action: AlterTableAction, name: string, kinds: string): SqlError {
  const message = `ALTER action ${nameOf(action)} cannot be performed on relation "${name}"`;
  return new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, message, {
    detail: `This operation is not supported for ${kinds}.`,
  });
}

function nameOf(action: AlterTableAction): string {
  switch (action.kind) {
    case 'unsupported action':
      return action.what;
    case 'tuning':
      return nameOfTuning(action.tuning);
    case 'row security':
      return `${action.change} row security`.toUpperCase();
    case 'set storage':
      return action.reset ? 'RESET' : 'SET';
    case 'set type':
      return 'ALTER COLUMN ... SET DATA TYPE';
    case 'set not null':
      return `ALTER COLUMN ... ${action.notNull ? 'SET' : 'DROP'} NOT NULL`;
    case 'set default':
    case 'set expression':
    case 'drop expression':
      return `ALTER COLUMN ... ${action.kind.toUpperCase()}`;
    default:
      return action.kind.toUpperCase();
  }
}
