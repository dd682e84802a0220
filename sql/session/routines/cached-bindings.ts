/**
 * Cached bindings and plans for the expressions and statements in routines, and the check that they are still valid.
 *
 * A cached binding is valid for sessions with the same search path and privileges, as long as every descriptor that it
 * was built from is the newest. One built by a transaction that has changed the schema is valid only in that
 * transaction, until its next schema change.
 */
import type { Steps } from '../../../base/steps.ts';
import { BindContext } from '../../binder/bind-context.ts';
import { ParameterTypes } from '../../binder/parameters.ts';
import { bindQuery } from '../../binder/queries/query.ts';
import type { Variables } from '../../binder/variables.ts';
import type { CatalogMark } from '../../catalog/store/txn-catalog.ts';
import { checkerOf } from '../../compile/row-expressions.ts';
import { internalError, notSupported } from '../../errors/sql-error.ts';
import type { Plan } from '../../plan/statement-planner.ts';
import type { CachedBinding, StatementText } from '../../routines/host.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { withNames } from '../run/binding.ts';
import { inStages } from '../run/long-texts.ts';
import { plannedOf } from '../../parser/planned-statement.ts';
import type { SessionContext, SessionWith } from '../state/session-context.ts';
import { SessionEvalContext } from '../evaluation/session-eval-context.ts';
import type { StatementNames } from '../catalog/planner-names.ts';
import { PlanDependencies } from '../run/plan-dependencies.ts';
import { isTemporaryId } from '../../catalog/temporary/temporary-ids.ts';
import { genericSample } from '../run/variant-plans.ts';

type ValidityContext = SessionWith<
  'block' | 'options' | 'settings' | 'temporary' | 'shared.catalogCache'
>;

interface Basis {
  readonly searchPath: readonly string[];
  /** The permanent objects that the binding depends on. `temporary` covers the others. */
  readonly dependencies: PlanDependencies;
  /** False if the binding depends on no object at all, permanent or temporary. */
  readonly usesObjects: boolean;
  /** False if a name needed the stored catalog. A function of an extension does, although it has no descriptor. */
  readonly areNamesBuiltIn: boolean;
  /**
   * Identifies the session if it has temporary objects, because names may then resolve differently than in other
   * sessions.
   */
  readonly temporary: { readonly processId: number; readonly version: number } | undefined;
  /** The state of the transaction's catalog, if the binding is private to that transaction. */
  readonly mark: CatalogMark | undefined;
}

interface Within {
  readonly text: string;
  readonly parameterTypes: readonly (SqlType | undefined)[];
  readonly variables: Variables | undefined;
}

export function* bindCacheable<T>(
  ctx: SessionContext,
  { text, parameterTypes, variables }: Within,
  use: (ctx: BindContext) => T,
): Steps<CachedBinding<T>> {
  const evalContext = new SessionEvalContext(ctx);
  const { value, names } = yield* withNames(ctx, function* (catalog): Steps<T> {
    const parameters = new ParameterTypes(
      variables?.types ?? (yield* catalog.declared(parameterTypes)),
    );
    const parts = { text, catalog, parameters, evalContext, bindQuery, checkerOf, variables };
    return use(new BindContext({ ...parts, privileges: catalog, isInlining: false }));
  });
  if (names.usesUnfenced([])) ctx.rights.usesUnfenced = true;
  return { value, basis: basisOf(ctx, names) };
}

/**
 * Plans a statement of a routine. If `isRun` is false, the plan is only inspected, and the user needs no privileges on
 * the objects that it names.
 */
export function* planCacheable(
  ctx: SessionContext,
  { text, parsed, firstRows, isCursor, isLoop }: StatementText,
  variables: Variables,
  isRun = true,
  sample = genericSample(ctx),
): Steps<CachedBinding<Plan>> {
  const statement = plannedOf(parsed.statement);
  if (statement === undefined) throw internalError(`${parsed.statement.kind} has no plan`);
  if (parsed.asOf !== undefined) {
    throw notSupported('AS OF SYSTEM TIME within a function is not supported');
  }
  const { planner, catalogCache } = ctx.shared;
  const evalContext = new SessionEvalContext(ctx);
  const { statisticsOf } = catalogCache;
  const request = {
    text,
    statement,
    parameterTypes: variables.types,
    variables,
    statisticsOf,
    firstRows,
    isCursor,
    isLoop,
  };
  const { value: plan, names } = yield* withNames(ctx, (catalog) =>
    inStages(
      ctx,
      text,
      planner.plan({
        ...request,
        sample,
        catalog,
        evalContext,
        privileges: isRun ? catalog : undefined,
      }),
    ),
  );
  ctx.shared.env.counters.sqlPlans++;
  return { value: plan, basis: basisOf(ctx, names, plan) };
}

function basisOf(ctx: ValidityContext, names: StatementNames, plan?: Plan): Basis {
  const catalog = ctx.block?.catalog;
  const { isInUse, version } = ctx.temporary;
  const madeWith = [...(plan?.tables ?? []), ...(plan?.views ?? []), ...names.others];
  const permanent = madeWith.filter(({ id }) => !isTemporaryId(id));
  const usesObjects = madeWith.length > 0;
  return {
    // If a name may already resolve differently, store a new empty path. It matches no session, so the binding is not
    // reused.
    searchPath: names.isCurrent || !usesObjects ? ctx.settings.config.searchPath : [],
    dependencies: new PlanDependencies(ctx.shared.catalogCache, permanent, plan),
    usesObjects,
    areNamesBuiltIn: names.areBuiltIn,
    temporary: isInUse ? { processId: ctx.options.processId, version } : undefined,
    mark: catalog?.isPrivate === true ? catalog.mark() : undefined,
  };
}

/** Whether the binding names only built-in objects. */
export function isBuiltIn({ basis }: CachedBinding<unknown>): boolean {
  const { usesObjects, areNamesBuiltIn } = basis as Basis;
  return areNamesBuiltIn && !usesObjects;
}

export function isBindingValid(ctx: ValidityContext, held: CachedBinding<unknown>): boolean {
  const { settings, block, shared, temporary } = ctx;
  const basis = held.basis as Basis;
  const { dependencies, usesObjects, mark } = basis;
  if (basis.searchPath !== settings.config.searchPath) return false;
  if (!dependencies.hasSameOverloads(shared.catalogCache)) return false;
  if (!usesObjects) return true;
  const isSameTemporary =
    basis.temporary === undefined
      ? !temporary.isInUse
      : basis.temporary.processId === ctx.options.processId &&
        basis.temporary.version === temporary.version;
  if (!isSameTemporary) return false;
  if (block?.catalog.isPrivate === true) {
    const { changes, dropped } = block.catalog.mark();
    return mark?.changes === changes && mark.dropped === dropped;
  }
  return mark === undefined && dependencies.areCurrentIn(shared.catalogCache);
}
