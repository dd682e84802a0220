/** Accessors for the expressions and columns of a `Change`, used by tree walks and rewrites. */
import type {
  Assignment,
  Change,
  ConflictRule,
  MergeRule,
  MergeStep,
  PolicyCheck,
  RowOutcome,
} from './change.ts';
import type { RelColumn } from './rel.ts';
import type { Scalar } from './scalar.ts';

/**
 * Returns the expressions of a change, excluding those of its source. `viewChecks` are also left out, since they
 * contain no subqueries.
 */
export function scalarsOfChange(change: Change): readonly Scalar[] {
  const scalars = (change.returning ?? []).map((item) => item.expr);
  if (change.kind === 'merge') return [...change.cases.flatMap(scalarsOfCase), ...scalars];
  if (change.kind !== 'delete') scalars.push(...change.policyChecks.map((each) => each.condition));
  if (change.kind === 'update') scalars.push(...change.set.map((item) => item.expr));
  if (change.kind === 'insert') {
    const update = change.onConflict?.update;
    scalars.push(...change.values.filter((value) => value !== undefined));
    scalars.push(...(update?.set ?? []).map((item) => item.expr));
    if (update?.where !== undefined) scalars.push(update.where);
    scalars.push(...(update?.policyChecks ?? []).map((each) => each.condition));
  }
  return scalars;
}

function scalarsOfCase({ condition, action, policyChecks }: MergeRule): readonly Scalar[] {
  const scalars = policyChecks.map((each) => each.condition);
  if (condition !== undefined) scalars.push(condition);
  if (action.kind === 'update') scalars.push(...action.set.map((item) => item.expr));
  if (action.kind === 'insert') {
    scalars.push(...action.values.filter((value) => value !== undefined));
  }
  return scalars;
}

type Rewrite = (scalar: Scalar) => Scalar;

/** Rewrites the expressions that `scalarsOfChange` returns. */
export function mapChange(change: Change, rewrite: Rewrite): Change {
  const returning = change.returning?.map((item) => ({ ...item, expr: rewrite(item.expr) }));
  switch (change.kind) {
    case 'insert': {
      const values = mapValues(change.values, rewrite);
      const onConflict = mapConflict(change.onConflict, rewrite);
      const policyChecks = mapChecks(change.policyChecks, rewrite);
      return { ...change, values, returning, onConflict, policyChecks };
    }
    case 'update': {
      const set = mapSet(change.set, rewrite);
      return { ...change, set, returning, policyChecks: mapChecks(change.policyChecks, rewrite) };
    }
    case 'delete':
      return { ...change, returning };
    case 'merge':
      return { ...change, returning, cases: change.cases.map((rule) => mapCase(rule, rewrite)) };
  }
}

function mapCase(rule: MergeRule, rewrite: Rewrite): MergeRule {
  return {
    ...rule,
    condition: rule.condition && rewrite(rule.condition),
    action: mapStep(rule.action, rewrite),
    policyChecks: mapChecks(rule.policyChecks, rewrite),
  };
}

function mapStep(action: MergeStep, rewrite: Rewrite): MergeStep {
  if (action.kind === 'update') return { ...action, set: mapSet(action.set, rewrite) };
  if (action.kind === 'insert') return { ...action, values: mapValues(action.values, rewrite) };
  return action;
}

function mapValues(
  values: readonly (Scalar | undefined)[],
  rewrite: Rewrite,
): readonly (Scalar | undefined)[] {
  return values.map((value) => value && rewrite(value));
}

function mapConflict(rule: ConflictRule | undefined, rewrite: Rewrite): ConflictRule | undefined {
  if (rule?.update === undefined) return rule;
  const { set, where, excluded, revision, policyChecks } = rule.update;
  return {
    ...rule,
    update: {
      set: mapSet(set, rewrite),
      where: where && rewrite(where),
      excluded,
      revision,
      policyChecks: mapChecks(policyChecks, rewrite),
    },
  };
}

function mapSet(set: readonly Assignment[], rewrite: Rewrite): readonly Assignment[] {
  return set.map((item) => ({ ...item, expr: rewrite(item.expr) }));
}

function mapChecks(checks: readonly PolicyCheck[], rewrite: Rewrite): readonly PolicyCheck[] {
  return checks.map((check) => ({ ...check, condition: rewrite(check.condition) }));
}

/** The kinds of write that a change may do: one, or several for MERGE and ON CONFLICT DO UPDATE. */
export function stepsOfChange(change: Change): readonly MergeStep[] {
  if (change.kind === 'merge') return change.cases.map(({ action }) => action);
  const set = change.kind === 'insert' ? change.onConflict?.update?.set : undefined;
  return set === undefined ? [change] : [change, { kind: 'update', set }];
}

/** Returns the target table's columns, including `excluded`. The change itself supplies these to its expressions. */
export function columnsOfChange(change: Change): readonly RelColumn[] {
  if (change.kind !== 'insert') return change.scan.columns;
  const { excluded = [], revision } = change.onConflict?.update ?? {};
  return [...change.columns, change.keyColumn, ...excluded, ...(revision ? [revision] : [])];
}

export function columnsOfOutcome(outcome: RowOutcome | undefined): readonly RelColumn[] {
  return outcome === undefined ? [] : [outcome.action, ...outcome.old.map(({ column }) => column)];
}
