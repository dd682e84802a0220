/** CREATE, ALTER and DROP TRIGGER, ENABLE and DISABLE TRIGGER, and COMMENT ON TRIGGER. */
import { must } from '../../../base/assert.ts';
import type { Steps } from '../../../base/steps.ts';
import type { Address } from '../../catalog/dependencies.ts';
import { addressAt } from '../../catalog/dependencies.ts';
import { isPartitioned } from '../../catalog/partitions/inheritance-tree.ts';
import { denied, permissionDenied } from '../../catalog/roles/denials.ts';
import type { TriggerDescriptor } from '../../catalog/routines/routines.ts';
import { isTriggerFunction } from '../../catalog/routines/routines.ts';
import { systemRelationInPath } from '../../catalog/system/system-table.ts';
import type { TableBuilder } from '../../catalog/tables/table-builder.ts';
import { tableOfView } from '../../catalog/tables/triggered-views.ts';
import { dropAll } from '../../ddl/drop.ts';
import { SqlError, notSupported, undefinedFunction } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import { TRIGGER_FUNCTIONS } from '../../functions/system/trigger-functions.ts';
import type {
  CreateTrigger,
  DropTrigger,
  RenameTrigger,
  SwitchTriggers,
} from '../../parser/ast/ast-routine.ts';
import type { QualifiedName } from '../../parser/ast/ast.ts';
import { descendantsOf, parentsOf } from '../table/partitions/inheritance-links.ts';
import { withNamesInTxn } from '../../ddl/names/names-in-txn.ts';
import { findRoutine } from '../routine/named-routines.ts';
import type { SchemaEditor } from '../../ddl/schema-editor.ts';
import { writtenName } from '../../ddl/names/schema-names.ts';
import type { Triggered } from './stored-triggers.ts';
import { otherTriggers, writeTriggers } from './stored-triggers.ts';
import { checkTrigger } from './trigger-rules.ts';

export function* createTrigger(editor: SchemaEditor, statement: CreateTrigger): Steps<void> {
  const { name, timing, events, isForEachRow, args, transitions } = statement;
  const relation = yield* requireRelation(editor, statement.table);
  yield* editor.requirePrivilege(relation, 't', []);
  checkTrigger(relation, statement);
  if (isForEachRow && relation.kind === 'table' && isPartitioned(relation)) {
    // Each partition gets a copy of the trigger, which runs for any user who writes to that partition. The TRIGGER
    // privilege is therefore required on all of them.
    for (const each of yield* descendantsOf(editor, relation))
      yield* editor.requirePrivilege(each, 't', []);
  }
  if (statement.orReplace && statement.constraint !== undefined) {
    throw notSupported('CREATE OR REPLACE CONSTRAINT TRIGGER is not supported');
  }
  const when = yield* conditionOf(editor, relation, statement);
  const routine = yield* functionOf(editor, statement.routine);
  const before = relation.triggers?.find((each) => each.name === name);
  if (before !== undefined) checkReplaceable(relation, before, statement);
  if (statement.orReplace) yield* replaceInPartitions(editor, relation, statement);
  yield* writeTriggers(editor, relation, [
    ...otherTriggers(relation, statement),
    {
      oid: before?.oid ?? (yield* editor.newObjectId(relation.schema)),
      name,
      timing,
      events,
      columns: statement.columns.map((column) => column.name),
      isForEachRow,
      when,
      ...routine,
      args,
      firing: 'origin',
      oldTable: transitions.find(({ isNew }) => !isNew)?.name,
      newTable: transitions.find(({ isNew }) => isNew)?.name,
      constraint: yield* constraintOf(editor, relation, statement),
      comment: before?.comment,
    },
  ]);
}

function* constraintOf(
  editor: SchemaEditor,
  { schema }: Triggered,
  { constraint }: CreateTrigger,
): Steps<TriggerDescriptor['constraint']> {
  if (constraint === undefined) return undefined;
  const oid = yield* editor.newObjectId(schema);
  if (constraint.isDeferred) return { oid, timing: 'deferred' };
  return constraint.isDeferrable ? { oid, timing: 'immediate' } : { oid };
}

function checkReplaceable(
  relation: Triggered,
  { name, constraint, parentOid }: TriggerDescriptor,
  statement: CreateTrigger,
): void {
  if (!statement.orReplace) throw duplicate(relation, name);
  if (parentOid !== undefined) throw duplicate(relation, name, 'is an internal or a child trigger');
  if (constraint !== undefined) throw duplicate(relation, name, 'is a constraint trigger');
}

/**
 * For CREATE OR REPLACE on a partitioned table, removes the partitions' own triggers with the same name, so that copies
 * of the new trigger can replace them.
 */
function* replaceInPartitions(
  editor: SchemaEditor,
  relation: Triggered,
  statement: CreateTrigger,
): Steps<void> {
  if (relation.kind !== 'table' || !isPartitioned(relation) || !statement.isForEachRow) return;
  for (const partition of yield* descendantsOf(editor, relation)) {
    const own = partition.triggers?.find(({ name }) => name === statement.name);
    if (own === undefined || own.parentOid !== undefined) continue;
    checkReplaceable(partition, own, statement);
    yield* writeTriggers(editor, partition, otherTriggers(partition, own));
  }
}

function duplicate(relation: Triggered, name: string, why = 'already exists'): SqlError {
  const message = `trigger "${name}" for relation "${relation.name}" ${why}`;
  return new SqlError(SQLSTATE.DUPLICATE_OBJECT, message);
}

function* conditionOf(
  editor: SchemaEditor,
  relation: Triggered,
  statement: CreateTrigger,
): Steps<TriggerDescriptor['when']> {
  const { when } = statement;
  if (when === undefined) return undefined;
  const table = relation.kind === 'view' ? tableOfView(relation) : relation;
  const { expressions } = editor.ports;
  return yield* withNamesInTxn(editor, (names) =>
    expressions.triggerCondition(when, table, statement, names),
  );
}

function* functionOf(
  editor: SchemaEditor,
  name: QualifiedName,
): Steps<Pick<TriggerDescriptor, 'routine' | 'routineVersion'>> {
  const isOfSystem = (name.schema ?? 'pg_catalog') === 'pg_catalog';
  if (isOfSystem && TRIGGER_FUNCTIONS.has(name.name)) return { routine: name.name };
  const routine = yield* findRoutine(editor, 'function', { name, args: [] });
  if (routine === undefined) {
    throw undefinedFunction(`${writtenName(name)}()`).with({ hint: undefined });
  }
  if (!(yield* editor.userPrivileges()).privileges('f', routine).includes('X')) {
    throw permissionDenied('function', routine.name);
  }
  if (isTriggerFunction(routine)) return { routine: routine.id, routineVersion: routine.version };
  const message = `function ${writtenName(name)} must return type trigger`;
  throw new SqlError(SQLSTATE.INVALID_OBJECT_DEFINITION, message);
}

function* requireRelation(editor: SchemaEditor, name: QualifiedName): Steps<Triggered> {
  if (systemRelationInPath(editor.ports.searchPath, name.schema, name.name) !== undefined) {
    throw denied(`permission denied: "${name.name}" is a system catalog`);
  }
  const found = yield* editor.find(name);
  if (found === undefined) throw yield* editor.notFoundError(name);
  const { kind, descriptor } = found;
  if (kind === descriptor.kind && descriptor.kind !== 'sequence') return descriptor;
  throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, `relation "${name.name}" cannot have triggers`, {
    detail: `This operation is not supported for ${kind === 'index' ? 'indexes' : `${kind}s`}.`,
  });
}

function requireTrigger(
  relation: Pick<Triggered, 'name' | 'triggers'>,
  name: string,
): TriggerDescriptor {
  const found = relation.triggers?.find((each) => each.name === name);
  if (found !== undefined) return found;
  const message = `trigger "${name}" for table "${relation.name}" does not exist`;
  throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
}

export function* dropTrigger(editor: SchemaEditor, statement: DropTrigger): Steps<void> {
  const { name, table: on, ifExists } = statement;
  if (ifExists && (yield* editor.find(on)) === undefined) {
    editor.ports.notice('00000', `relation "${writtenName(on)}" does not exist, skipping`);
    return;
  }
  const relation = yield* requireRelation(editor, on);
  if (ifExists && relation.triggers?.some((each) => each.name === name) !== true) {
    const what = `trigger "${name}" for relation "${writtenName(on)}"`;
    editor.ports.notice('00000', `${what} does not exist, skipping`);
    return;
  }
  yield* dropAll(editor, [yield* triggerAddress(editor, on, name)], { cascade: false });
}

export function* renameTrigger(editor: SchemaEditor, statement: RenameTrigger): Steps<void> {
  const { name, newName } = statement;
  const relation = yield* requireRelation(editor, statement.table);
  yield* editor.requireOwner(relation);
  const trigger = requireTrigger(relation, name);
  if (trigger.parentOid !== undefined) {
    const message = `cannot rename trigger "${name}" on table "${relation.name}"`;
    const [parent] = relation.kind === 'table' ? yield* parentsOf(editor, relation) : [];
    const hint = `Rename the trigger on the partitioned table "${must(parent).name}" instead.`;
    throw notSupported(message, hint);
  }
  const others = otherTriggers(relation, trigger);
  if (others.some((each) => each.name === newName)) throw duplicate(relation, newName);
  yield* writeTriggers(editor, relation, [...others, { ...trigger, name: newName }]);
}

/** Resolves a trigger, and checks that the user owns its relation. */
export function* triggerAddress(
  editor: SchemaEditor,
  on: QualifiedName,
  name: string,
): Steps<Address> {
  const relation = yield* requireRelation(editor, on);
  const { oid } = requireTrigger(relation, name);
  yield* editor.requireOwner(relation, { kind: 'relation', name: relation.name });
  return addressAt('trigger', relation.id, oid);
}

/**
 * Runs ENABLE or DISABLE TRIGGER. PostgreSQL implements foreign keys as triggers, so `ALL` also switches them, which
 * requires a superuser.
 */
export function* switchTriggers(
  editor: SchemaEditor,
  builder: TableBuilder,
  { name, includesKeys, firing }: SwitchTriggers,
): Steps<void> {
  if (name !== undefined) requireTrigger(builder, name);
  builder.triggers = builder.triggers?.map((each) => {
    return name === undefined || each.name === name ? { ...each, firing } : each;
  });
  if (!includesKeys) return;
  const hasKeys = builder.foreignKeys.length > 0 || builder.finish().referencedBy !== undefined;
  if (hasKeys && !(yield* editor.userPrivileges()).isSuperuser) {
    throw denied(`permission denied: foreign keys of "${builder.name}" are system triggers`);
  }
  builder.ignoresForeignKeys = hasKeys && firing === 'never' ? true : undefined;
}
