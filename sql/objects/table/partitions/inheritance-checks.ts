/**
 * CHECK constraints in an inheritance tree. A child merges all inherited and local definitions with the same name into
 * one constraint.
 */
import type { Steps } from '../../../../base/steps.ts';
import type { CheckDescriptor } from '../../../catalog/descriptors.ts';
import { isPartition } from '../../../catalog/partitions/inheritance-tree.ts';
import { rejectWholeRow } from '../../../catalog/tables/own-references.ts';
import type { CheckConstraint } from '../../../parser/ast/ast-schema.ts';
import { parseExpression } from '../../../parser/parse.ts';
import { withEmbeddedTypes } from '../../../catalog/types/embedded-types.ts';
import { SqlError } from '../../../errors/sql-error.ts';
import { SQLSTATE } from '../../../errors/sqlstate.ts';
import type { Alteration } from '../alteration.ts';
import { bindCheck } from '../create-table.ts';
import { checkConflict, isSameCondition } from './inheritance-rules.ts';
import { textInIndex } from '../../../catalog/tables/index-parts.ts';

/** Adds a parent's CHECK constraint to a child. Returns false if the child already has it. */
export function inheritCheck(alteration: Alteration, check: CheckDescriptor): boolean {
  const { name, isNotEnforced } = check;
  const isNotValidated = isNotEnforced ?? check.isNotValidated ?? false;
  const own = alteration.builder.checks.find((each) => each.name === name);
  if (own !== undefined && isSameCondition(alteration.builder.finish(), own, check)) {
    requireMergeable(alteration, own, { isNotValidated, isNotEnforced });
    return false;
  }
  const { editor, builder } = alteration;
  if (builder.hasConstraint(name)) {
    const message = `constraint "${name}" for relation "${builder.name}" already exists`;
    throw new SqlError(SQLSTATE.DUPLICATE_OBJECT, message);
  }
  rejectWholeRow(check.sql, builder, `Constraint "${name}"`);
  // The check keeps the parent's functions and types. Its names are not resolved again.
  const { expressions, rows } = editor.ports;
  const { types } = check;
  const expr = parseExpression(textInIndex(parseExpression(check.sql)));
  const sql = expressions.checkSql(expr, withEmbeddedTypes(builder.finish(), types));
  const added: CheckDescriptor = {
    name,
    sql,
    types,
    isInherited: true,
    isNotEnforced,
    isNotValidated: isNotValidated || undefined,
  };
  builder.checks = [...builder.checks, added];
  if (!isNotValidated) alteration.verify.push(() => rows.verifyCheck(builder.finish(), added));
  return true;
}

/**
 * Handles ADD CONSTRAINT for a CHECK that the table so far only inherits. The constraint becomes local too, so it
 * remains if the parent drops its own. Returns false if `given` is a different constraint.
 */
export function* makeCheckLocal(alteration: Alteration, given: CheckConstraint): Steps<boolean> {
  const { editor, before, builder } = alteration;
  const own = builder.checks.find(({ name }) => name === given.name);
  if (own?.isInherited !== true || isPartition(before)) return false;
  const bound = yield* bindCheck(editor, builder, given.expr);
  if (!isSameCondition(builder.finish(), own, bound)) return false;
  if (given.noInherit) throw checkConflict(own, 'inherited', `relation "${before.name}"`);
  const isNotEnforced = given.enforced === false || undefined;
  requireMergeable(alteration, own, { isNotValidated: given.notValid, isNotEnforced });
  noteMerged(alteration, own.name);
  builder.checks = builder.checks.map((each) =>
    each === own ? { ...each, isInherited: undefined } : each,
  );
  return true;
}

export function noteMerged({ editor }: Alteration, name: string): void {
  editor.ports.notice('00000', `merging constraint "${name}" with inherited definition`);
}

/**
 * Checks that the child's constraint can be merged with an inherited one. It must not be NO INHERIT, and it must be
 * valid if the parent's constraint is valid.
 */
function requireMergeable(
  { before }: Alteration,
  own: CheckDescriptor,
  {
    isNotValidated = false,
    isNotEnforced,
  }: Pick<CheckDescriptor, 'isNotValidated' | 'isNotEnforced'>,
): void {
  const relation = `relation "${before.name}"`;
  if (own.noInherit === true) throw checkConflict(own, 'non-inherited', relation);
  if (isNotEnforced) return;
  if (own.isNotEnforced) throw checkConflict(own, 'NOT ENFORCED', relation);
  if (own.isNotValidated === true && !isNotValidated)
    throw checkConflict(own, 'NOT VALID', relation);
}
