/** The constraint actions of ALTER TABLE: ADD, DROP, ALTER and VALIDATE CONSTRAINT. */
import { must } from '../../../../base/assert.ts';
import type { Steps } from '../../../../base/steps.ts';
import { addressAt } from '../../../catalog/dependencies.ts';
import { dropAll } from '../../../ddl/drop.ts';
import { SqlError } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import { constraintsIn } from './kind.ts';
import type { TableConstraint } from '../../../parser/ast/ast-schema.ts';
import type { Action, Alteration } from '../alteration.ts';
import { verifyLater } from '../alteration.ts';
import { addConstraint } from '../create-table.ts';
import { timingOf, withEnforcement } from './foreign-keys.ts';
import { takeOverIndex } from '../indexes/index-options.ts';
import { requireExecuteOnExpression } from '../../../ddl/execute-privileges.ts';

export function* addConstraintAction(
  alteration: Alteration,
  constraint: TableConstraint,
): Steps<void> {
  const { editor, before, builder } = alteration;
  if (constraint.kind === 'unique' && constraint.usingIndex !== undefined) {
    const instead = yield* takeOverIndex(editor, builder, constraint, constraint.usingIndex);
    if (instead !== undefined) yield* addConstraintAction(alteration, instead);
    return;
  }
  const { rows } = editor.ports;
  const checkCount = builder.checks.length;
  const keyCount = builder.foreignKeys.length;
  const hadPrimaryKey = builder.hasPrimaryKey;
  const index = yield* addConstraint(editor, builder, {
    schema: before.schema,
    constraint,
    isEmpty: false,
  });
  const entry = { kind: 'index' as const, id: before.id };
  if (index !== undefined) {
    alteration.newIndexes.push(index);
    yield* editor.takeName(before.schema, index.name, entry);
  }
  for (const { columnId } of index?.isPrimaryKey === true ? index.columns : []) {
    const column = must(builder.columns.find(({ id }) => id === columnId));
    alteration.verify.push(() => rows.verifyNotNull(builder.finish(), column));
  }
  if (builder.hasPrimaryKey && !hadPrimaryKey) {
    yield* editor.takeName(before.schema, builder.primary.name, entry);
    alteration.rewrite ??= new Map();
  }
  for (const check of builder.checks.slice(checkCount)) {
    if (check.isNotValidated === true) continue;
    yield* requireExecuteOnExpression(editor, { types: check.types });
    alteration.verify.push(() => rows.verifyCheck(builder.finish(), check));
  }
  for (const key of builder.foreignKeys.slice(keyCount)) {
    if (key.isNotValidated !== true) verifyLater(alteration, { from: before, key });
  }
}

export function* dropConstraint(
  alteration: Alteration,
  action: Action<'drop constraint'>,
): Steps<boolean> {
  const { editor, before, builder } = alteration;
  const { name } = action.name;
  const constraint = constraintsIn(builder.finish()).find((each) => each.name === name);
  if (constraint !== undefined) {
    const trigger = builder.triggers?.find((each) => each.constraint?.oid === constraint.oid);
    const address = addressAt(
      trigger ? 'trigger' : 'constraint',
      before.id,
      (trigger ?? constraint).oid,
    );
    yield* dropAll(editor, [address], action);
    return true;
  }
  const message = `constraint "${name}" of relation "${before.name}" does not exist`;
  if (!action.ifExists) throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
  editor.ports.notice('00000', `${message}, skipping`);
  return false;
}

export function alterConstraint(
  alteration: Alteration,
  action: Action<'alter constraint'>,
): boolean {
  const { before, builder } = alteration;
  const { name } = action.name;
  const of = `constraint "${name}" of relation "${before.name}"`;
  const { enforced } = action;
  const key = builder.foreignKeys.find((each) => each.name === name);
  if (key !== undefined) {
    const timing = action.setsTiming ? timingOf(action) : key.timing;
    const changed = withEnforcement({ ...key, timing }, enforced ?? !key.isNotEnforced);
    if (key.isNotEnforced && enforced === true)
      verifyLater(alteration, { from: before, key: changed });
    builder.foreignKeys = builder.foreignKeys.map((each) => (each === key ? changed : each));
    return key.timing !== timing || key.isNotEnforced !== changed.isNotEnforced;
  }
  if (!builder.hasConstraint(name)) {
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `${of} does not exist`);
  }
  const message = action.setsTiming
    ? `${of} is not a foreign key constraint`
    : `cannot alter enforceability of ${of}`;
  throw new SqlError(SQLSTATE.WRONG_OBJECT_TYPE, message);
}

/** Schedules the validation of a NOT VALID constraint. Returns false if the constraint is already valid. */
export function validateConstraint(alteration: Alteration, name: string): boolean {
  const { editor, before, builder } = alteration;
  const of = `constraint "${name}" of relation "${before.name}"`;
  if (!builder.hasConstraint(name)) {
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, `${of} does not exist`);
  }
  if (
    [...builder.checks, ...builder.foreignKeys].some(
      (each) => each.name === name && each.isNotEnforced,
    )
  ) {
    const message = 'cannot validate NOT ENFORCED constraint';
    throw new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message);
  }
  const key = builder.foreignKeys.find((each) => each.name === name);
  if (key !== undefined) {
    if (key.isNotValidated !== true) return false;
    const valid = { ...key, isNotValidated: undefined };
    builder.foreignKeys = builder.foreignKeys.map((each) => (each === key ? valid : each));
    verifyLater(alteration, { from: before, key: valid });
    return true;
  }
  const check = builder.checks.find((each) => each.name === name);
  if (check === undefined) {
    throw new SqlError(
      SQLSTATE.WRONG_OBJECT_TYPE,
      `${of} is not a foreign key or check constraint`,
    );
  }
  if (check.isNotValidated !== true) return false;
  const valid = { ...check, isNotValidated: undefined };
  builder.checks = builder.checks.map((each) => (each === check ? valid : each));
  alteration.verify.push(() => editor.ports.rows.verifyCheck(builder.finish(), valid));
  return true;
}
