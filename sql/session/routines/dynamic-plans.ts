/**
 * Plans the statement of a PL/pgSQL EXECUTE as if a client had sent it, so that it uses the node's plan cache. Its USING
 * values, or else its lifted literals, are the parameters.
 */
import type { Steps } from '../../../base/steps.ts';
import { wait } from '../../../base/steps.ts';
import { checkerOf } from '../../compile/row-expressions.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { isRewriteOn } from '../../optimize/rewrites.ts';
import { liftLiterals } from '../../parser/literals.ts';
import type { PlannedStatement } from '../../parser/planned-statement.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import { isAlike } from '../../routines/conversions.ts';
import type { NestedStatement } from '../../routines/host.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { RECORD } from '../../types/sql-type.ts';
import type { Executable, PlannedRunner } from '../run/planned-runner.ts';
import type { Runner } from '../statements/runner.ts';

/** Returns `statement` itself if it needs its own plan. That plan also reports any error, and serves a restart. */
export function* withSharedPlan(
  { ctx, planned }: Pick<Runner, 'ctx' | 'planned'>,
  statement: NestedStatement<Plan>,
  tree: PlannedStatement,
): Steps<NestedStatement<Plan>> {
  const { text, parsed, isInterleaved } = statement;
  const isPrivate = ctx.block?.catalog.isPrivate === true || parsed.asOf !== undefined;
  // A client's plan may have inlined functions, which would keep this role's privileges while another role fetches.
  if (isPrivate || isInterleaved || !isRewriteOn('share dynamic plans')) return statement;
  const shared = yield* sharedPlanOf(planned, statement, tree);
  if (shared === undefined) return statement;
  return {
    text,
    parsed,
    variables: () => statement.variables(),
    parameters: shared.parameters,
    plan: (mustRebind) => (mustRebind ? statement.plan(true) : wait(shared.plan)),
    isInterleaved,
  };
}

function* sharedPlanOf(
  planned: PlannedRunner,
  statement: NestedStatement<Plan>,
  tree: PlannedStatement,
): Steps<Executable | undefined> {
  const { text, parsed, parameters } = statement;
  const lifted = liftLiterals(text.slice(parsed.start, parsed.end));
  if (lifted !== undefined) return (yield* planned.liftedPlan(lifted, undefined))?.chosen;
  const declaredTypes = statement.variables().types;
  if (parsed.parameterCount > declaredTypes.length || !declaredTypes.every(isDeclarable))
    return undefined;
  const source = { text, start: parsed.start, declaredTypes };
  try {
    const plan = yield* planned.plan(source, tree);
    if (!declaredTypes.every((type, i) => isAlike(type, plan.parameterTypes[i]))) return undefined;
    const generic = { plan, parameters };
    return plan.classify ? yield* planned.variant(source, tree, generic) : generic;
  } catch (error) {
    if (error instanceof SqlError) return undefined;
    throw error;
  }
}

/** The key of the plan cache has only the OID and the modifier of a type. A client's domains are checked again. */
function isDeclarable(type: SqlType): boolean {
  const { oid, collation, element } = type;
  return (
    checkerOf(type) === undefined &&
    oid !== RECORD.oid &&
    collation === undefined &&
    (element === undefined || isDeclarable(element))
  );
}
