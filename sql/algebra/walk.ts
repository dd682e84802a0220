/**
 * Generic traversal and rewriting of bound trees, and simple analyses built on them, such as column usage and
 * volatility.
 */
import { unreachable } from '../../base/assert.ts';
import { LARGE_OBJECT_NAMES } from '../functions/system/large-object-functions.ts';
import { ADVISORY_FUNCTIONS } from '../functions/system/advisory-functions.ts';
import { EVENT_TRIGGER_FUNCTIONS } from '../functions/system/event-trigger-functions.ts';
import { TRACKED_STATISTICS_FUNCTIONS } from '../functions/system/statistics-functions.ts';
import { STORED_SIZE_FUNCTIONS } from '../functions/system/stored-size-functions.ts';
import { columnsOfChange, columnsOfOutcome, mapChange, scalarsOfChange } from './change-parts.ts';
import type { ColumnId, Scalar } from './scalar.ts';
import type {
  AggregateCallRel,
  FrameBoundRel,
  Rel,
  SortKeyRel,
  WindowCallRel,
  AggregateRel,
  RelColumn,
} from './rel.ts';
import { outputColumns } from './rel.ts';
import { containsObjectNames } from '../types/sql-type.ts';
import { PGP_FUNCTIONS } from '../functions/crypto/encryption-functions.ts';
import { takesSqlQuery } from '../functions/search/query-functions.ts';
import type { CalledRoutine } from '../functions/function-types.ts';
import { COMPARISONS } from '../types/comparisons.ts';
import { SLOT_FUNCTIONS } from '../functions/system/slot-functions.ts';
import { TRANSACTION_STATE_FUNCTIONS } from '../functions/system/transaction-functions.ts';
import type { Cast } from '../types/casts/casts.ts';
import { isLosslessCast } from './lossless-casts.ts';

const NONE: readonly never[] = [];

/** Returns the direct operands of an expression. The query of a subquery is not an operand. */
export function operandsOf(scalar: Scalar): readonly Scalar[] {
  switch (scalar.kind) {
    case 'constant':
    case 'parameter':
    case 'column':
    case 'tested':
      return NONE;
    case 'cast':
    case 'collate':
    case 'unary':
    case 'not':
    case 'is null':
    case 'is boolean':
      return [scalar.operand];
    case 'binary':
    case 'is distinct':
    case 'quantified':
    case 'nullif':
      return [scalar.left, scalar.right];
    case 'chain':
      return [scalar.first, ...scalar.steps.map((step) => step.right)];
    case 'call':
      return scalar.args;
    case 'and':
    case 'or':
    case 'coalesce':
    case 'greatest':
    case 'least':
      return scalar.operands;
    case 'subquery':
      return scalar.comparisons.map((comparison) => comparison.left);
    case 'case':
      return [
        ...(scalar.operand === undefined ? [] : [scalar.operand]),
        ...scalar.branches.flatMap(({ when, then }) => [when, then]),
        scalar.otherwise,
      ];
    case 'in':
      return scalar.isLong === true ? [scalar.operand] : [scalar.operand, ...scalar.items];
    default:
      return unreachable(scalar);
  }
}

/**
 * Rewrites an expression top-down. `rewrite` returns a replacement, which is not visited further, or undefined to
 * descend into the operands. `inQuery` rewrites the query of a subquery. Most kinds of node keep their identity if
 * nothing changes, but calls, chains, CASE, IN and subqueries are always copied.
 */
export function rewriteScalar(
  scalar: Scalar,
  rewrite: (scalar: Scalar) => Scalar | undefined,
  inQuery: (query: Rel) => Rel = sameQuery,
): Scalar {
  return rewrite(scalar) ?? (isLeaf(scalar) ? scalar : rewriteOperands(scalar, rewrite, inQuery));
}

function sameQuery(query: Rel): Rel {
  return query;
}

type Leaf = Extract<Scalar, { kind: 'constant' | 'parameter' | 'column' | 'tested' }>;

function isLeaf(scalar: Scalar): scalar is Leaf {
  const { kind } = scalar;
  return kind === 'column' || kind === 'parameter' || kind === 'constant' || kind === 'tested';
}

function rewriteOperands(
  scalar: Exclude<Scalar, Leaf>,
  rewrite: (scalar: Scalar) => Scalar | undefined,
  inQuery: (query: Rel) => Rel,
): Scalar {
  const go = (operand: Scalar): Scalar => rewriteScalar(operand, rewrite, inQuery);
  switch (scalar.kind) {
    case 'cast':
    case 'collate':
    case 'unary':
    case 'not':
    case 'is null':
    case 'is boolean': {
      const operand = go(scalar.operand);
      return operand === scalar.operand ? scalar : { ...scalar, operand };
    }
    case 'binary':
    case 'is distinct':
    case 'quantified':
    case 'nullif': {
      const left = go(scalar.left);
      const right = go(scalar.right);
      return left === scalar.left && right === scalar.right ? scalar : { ...scalar, left, right };
    }
    case 'chain': {
      const steps = scalar.steps.map((step) => ({ ...step, right: go(step.right) }));
      return { ...scalar, first: go(scalar.first), steps };
    }
    case 'call':
      return { ...scalar, args: mapSame(scalar.args, go) };
    case 'and':
    case 'or':
    case 'coalesce':
    case 'greatest':
    case 'least': {
      const operands = mapSame(scalar.operands, go);
      return operands === scalar.operands ? scalar : { ...scalar, operands };
    }
    case 'case':
      return {
        ...scalar,
        operand: scalar.operand === undefined ? undefined : go(scalar.operand),
        branches: scalar.branches.map(({ when, then }) => ({ when: go(when), then: go(then) })),
        otherwise: go(scalar.otherwise),
      };
    case 'in':
      if (scalar.isLong === true) return { ...scalar, operand: go(scalar.operand) };
      return { ...scalar, operand: go(scalar.operand), items: mapSame(scalar.items, go) };
    case 'subquery':
      return {
        ...scalar,
        query: inQuery(scalar.query),
        comparisons: scalar.comparisons.map((c) => ({ ...c, left: go(c.left) })),
      };
    default:
      return unreachable(scalar);
  }
}

function mapSame<T>(items: readonly T[], change: (item: T) => T): readonly T[] {
  let mapped: T[] | undefined;
  for (let i = 0; i < items.length; i++) {
    const item = change(items[i] as T);
    if (item !== items[i]) (mapped ??= items.slice())[i] = item;
  }
  return mapped ?? items;
}

/** Returns true if `test` holds for the expression or any nested operand. It does not look inside subqueries. */
export function someScalar(scalar: Scalar, test: (scalar: Scalar) => boolean): boolean {
  if (test(scalar)) return true;
  if (scalar.kind === 'binary')
    return someScalar(scalar.left, test) || someScalar(scalar.right, test);
  if (scalar.kind === 'cast') return someScalar(scalar.operand, test);
  if (isLeaf(scalar)) return false;
  const operands = operandsOf(scalar);
  for (let i = 0; i < operands.length; i++)
    if (someScalar(operands[i] as Scalar, test)) return true;
  return false;
}

/**
 * Counts the nodes of an expression. A shared operand counts once for each use. Counting stops once it exceeds `limit`.
 */
export function termCount(scalar: Scalar, limit = Infinity): number {
  let count = 0;
  someScalar(scalar, () => ++count > limit);
  return count;
}

export function hasSubquery(scalar: Scalar): boolean {
  return someScalar(scalar, isSubquery);
}

function isSubquery({ kind }: Scalar): boolean {
  return kind === 'subquery';
}

/**
 * Returns true if evaluation may have to wait (`EvaluationWait`), for example for a subquery, a routine, a sequence or
 * a sleep.
 */
export function mayWait(scalar: Scalar): boolean {
  return someScalar(scalar, waitsItself);
}

/** Like `mayWait`, but ignores the operands. */
export function waitsItself(scalar: Scalar): boolean {
  if (scalar.kind !== 'call') return scalar.kind === 'subquery';
  const { fn } = scalar;
  if (fn.routine !== undefined || fn.mayWait === true) return true;
  // The comments on large objects are the only ones that the cached catalog lacks.
  const catalog = fn.name === 'obj_description' ? scalar.args[1] : undefined;
  if (catalog !== undefined)
    return catalog.kind !== 'constant' || catalog.value === 'pg_largeobject';
  return WAITING_FUNCTIONS.has(fn.name) || takesSqlQuery(fn);
}

/** Returns true if evaluation may have a side effect that other sessions can see, such as taking a lock. */
export function hasSideEffects(scalar: Scalar): boolean {
  return isVolatile(scalar) && mayWait(scalar);
}

export const WAITING_FUNCTIONS: ReadonlySet<string> = new Set([
  'nextval',
  'currval',
  'lastval',
  'setval',
  'pg_get_serial_sequence',
  'sequence_last_value',
  'sequence_is_called',
  'pg_sequence_last_value',
  'pg_sleep',
  'pg_get_acl',
  'pg_blocking_pids',
  'pg_cancel_backend',
  'pg_reload_conf',
  'pg_stat_reset_conflicts',
  'pg_stat_reset_queries',
  'pg_stat_statements_reset',
  'pg_terminate_backend',
  'pg_sleep_for',
  'pg_sleep_until',
  'crypt',
  'current_schema',
  'current_schemas',
  'pg_notify',
  'pg_export_snapshot',
  'quorate_timestamp',
  ...TRANSACTION_STATE_FUNCTIONS.map(({ name }) => name),
  'pg_notification_queue_usage',
  ...LARGE_OBJECT_NAMES,
  ...ADVISORY_FUNCTIONS.map(({ name }) => name),
  ...SLOT_FUNCTIONS.map(({ name }) => name),
  ...EVENT_TRIGGER_FUNCTIONS.map(({ name }) => name),
  ...PGP_FUNCTIONS.map(({ name }) => name),
  ...TRACKED_STATISTICS_FUNCTIONS.map(({ name }) => name),
  ...STORED_SIZE_FUNCTIONS.map(({ name }) => name),
]);
/** Returns true if evaluation looks up the names of catalog objects, which the session must then load beforehand. */
export function looksUpObjectNames(scalar: Scalar): boolean {
  return someScalar(scalar, looksUpNamesItself);
}

function looksUpNamesItself(scalar: Scalar): boolean {
  if (scalar.kind === 'call') return scalar.fn.asksForNames === true;
  return (
    scalar.kind === 'cast' &&
    (containsObjectNames(scalar.type) || containsObjectNames(scalar.operand.type)) &&
    !scalar.cast.isImmutable
  );
}

export function mayChangeSetting(scalar: Scalar): boolean {
  return someScalar(scalar, isSettingChange);
}

export function isSettingChange(scalar: Scalar): boolean {
  return scalar.kind === 'call' && ['set_config', 'set_limit'].includes(scalar.fn.name);
}

const WRITING_FUNCTIONS = new Set(['nextval', 'setval']);

export function writesState(scalar: Scalar): boolean {
  return someScalar(scalar, (s) => s.kind === 'call' && WRITING_FUNCTIONS.has(s.fn.name));
}

const LEAKPROOF_KINDS: ReadonlySet<Scalar['kind']> = new Set([
  'collate',
  'constant',
  'parameter',
  'column',
  'and',
  'or',
  'not',
  'is null',
  'is boolean',
  'in',
]);

/**
 * Returns true if the expression is leakproof: it cannot fail and has no side effects, so it reveals nothing about the
 * row that it is evaluated on.
 */
export function isLeakproof(scalar: Scalar): boolean {
  return !someScalar(scalar, (part) => {
    if (part.kind === 'cast') return mayFail(part.cast);
    if (part.kind !== 'binary' && part.kind !== 'quantified')
      return !LEAKPROOF_KINDS.has(part.kind);
    const { symbol, leftCast, rightCast } = part.operator;
    // The binder gives an untyped literal or parameter its type, so that cast never runs.
    const casts = [leftCast, rightCast].filter((cast) => cast?.from.name !== 'unknown');
    return !COMPARISONS.has(symbol) || casts.some(mayFail);
  });
}

function mayFail(cast: Cast | undefined): boolean {
  return cast !== undefined && !isLosslessCast(cast);
}

/** Returns true if the expression uses only immutable functions, operators and casts. Subqueries are not inspected. */
export function isImmutable(scalar: Scalar): boolean {
  return !someScalar(scalar, (part) => {
    switch (part.kind) {
      case 'call':
        return part.fn.volatility !== 'immutable';
      case 'unary':
      case 'binary':
      case 'quantified':
        return part.operator.volatility !== 'immutable';
      case 'chain':
        return part.steps.some(({ operator, cast }) => {
          return operator.volatility !== 'immutable' || cast?.isImmutable === false;
        });
      case 'cast':
        return !part.cast.isImmutable;
      default:
        return false;
    }
  });
}

export function isVolatile(scalar: Scalar): boolean {
  return someScalar(scalar, isVolatileItself);
}

function isVolatileItself(scalar: Scalar): boolean {
  return scalar.kind === 'subquery' ? isVolatileRel(scalar.query) : isVolatileCall(scalar);
}

function isVolatileCall(scalar: Scalar): boolean {
  return scalar.kind === 'call' && scalar.fn.volatility === 'volatile';
}

/** Cache for `isVolatileRel`, which is called on a relation once for each level that encloses it. */
const volatileRels = new WeakMap<Rel, boolean>();

export function isVolatileRel(rel: Rel): boolean {
  let answer = volatileRels.get(rel);
  if (answer === undefined) {
    answer =
      rel.kind === 'change' ||
      callsVolatileSet(rel) ||
      scalarsOf(rel).some(isVolatile) ||
      inputsOf(rel).some(isVolatileRel);
    volatileRels.set(rel, answer);
  }
  return answer;
}

/**
 * Returns true if a client may be able to tell for which rows the expression was evaluated. Even an immutable routine
 * can raise a notice, or call a function with side effects.
 */
export function mayBeObserved(scalar: Scalar): boolean {
  return someScalar(scalar, (s) => {
    if (s.kind === 'subquery') {
      return mayBeObservedRel(s.query) || s.comparisons.some(({ right }) => mayBeObserved(right));
    }
    return isVolatileCall(s) || (s.kind === 'call' && s.fn.routine !== undefined);
  });
}

const observedRels = new WeakMap<Rel, boolean>();

export function mayBeObservedRel(rel: Rel): boolean {
  let answer = observedRels.get(rel);
  if (answer === undefined) {
    const hasSetCalls = rel.kind === 'function' || rel.kind === 'project set';
    answer =
      rel.kind === 'change' ||
      (hasSetCalls && rel.calls.some(({ fn }) => fn.routine !== undefined)) ||
      scalarsOf(rel).some(mayBeObserved) ||
      inputsOf(rel).some(mayBeObservedRel);
    observedRels.set(rel, answer);
  }
  return answer;
}

/** Collects the columns that an expression references, including the outer references of its subqueries. */
export function columnsIn(scalar: Scalar, into: Set<ColumnId> = new Set()): Set<ColumnId> {
  if (scalar.kind === 'column') return into.add(scalar.id);
  if (scalar.kind === 'cast') return columnsIn(scalar.operand, into);
  if (scalar.kind === 'binary') return columnsIn(scalar.right, columnsIn(scalar.left, into));
  if (scalar.kind === 'subquery') for (const id of freeColumns(scalar.query)) into.add(id);
  const operands = operandsOf(scalar);
  for (let i = 0; i < operands.length; i++) columnsIn(operands[i] as Scalar, into);
  return into;
}

/** Returns true if an expression references any of the columns. */
export function usesAny(scalar: Scalar, ids: ReadonlySet<ColumnId>): boolean {
  if (scalar.kind === 'column') return ids.has(scalar.id);
  if (scalar.kind === 'binary') return usesAny(scalar.left, ids) || usesAny(scalar.right, ids);
  if (scalar.kind === 'subquery')
    for (const id of freeColumns(scalar.query)) if (ids.has(id)) return true;
  const operands = operandsOf(scalar);
  for (let i = 0; i < operands.length; i++) if (usesAny(operands[i] as Scalar, ids)) return true;
  return false;
}

/** Returns a relation's own expressions, excluding those of its inputs. */
export function scalarsOf(rel: Rel): readonly Scalar[] {
  switch (rel.kind) {
    case 'scan':
      return rel.guard === undefined ? NONE : [rel.guard];
    case 'set operation':
    case 'lock':
    case 'with':
    case 'shared':
    case 'recursion':
    case 'working':
      return NONE;
    case 'values': {
      if (rel.samples !== undefined) return rel.samples;
      // A plain loop is many times faster than `flat`.
      const values: Scalar[] = [];
      for (const row of rel.rows) for (const value of row) values.push(value);
      return values;
    }
    case 'filter':
      return [rel.condition];
    case 'project':
      return rel.items.map(exprOf);
    case 'function':
    case 'project set':
      return rel.calls.flatMap((call) => call.args);
    case 'join':
      return rel.condition === undefined ? NONE : [rel.condition];
    case 'aggregate':
      return scalarsOfAggregate(rel);
    case 'window':
      return [
        ...[...rel.partitionBy, ...rel.orderBy].map((key) => key.expr),
        ...rel.calls.flatMap(scalarsOfWindowCall),
      ];
    case 'sort':
      return rel.keys.map(exprOf);
    case 'limit':
      return [rel.limit, rel.offset, ...(rel.ties ?? []).map((key) => key.expr)].filter(
        (s) => s !== undefined,
      );
    case 'distinct':
      return rel.on ?? [];
    case 'change':
      return scalarsOfChange(rel.change);
    default:
      return unreachable(rel);
  }
}

function exprOf({ expr }: { readonly expr: Scalar }): Scalar {
  return expr;
}

function scalarsOfAggregate({ groupBy, calls }: AggregateRel): readonly Scalar[] {
  const first = calls[0];
  const ofCalls = first && calls.length === 1 ? scalarsOfCall(first) : calls.flatMap(scalarsOfCall);
  return groupBy.length === 0 ? ofCalls : groupBy.map(exprOf).concat(ofCalls);
}

export function scalarsOfCall(call: Omit<AggregateCallRel, 'column'>): readonly Scalar[] {
  if ((call.direct ?? call.filter) === undefined && call.orderBy.length === 0) return call.args;
  const filter = call.filter === undefined ? [] : [call.filter];
  return [...(call.direct ?? []), ...call.args, ...filter, ...call.orderBy.map((key) => key.expr)];
}

export function scalarsOfWindowCall({
  args,
  filter,
  frame,
}: Omit<WindowCallRel, 'column'>): readonly Scalar[] {
  const more = [filter, frame.start.offset, frame.end.offset];
  return [...args, ...more.filter((scalar) => scalar !== undefined)];
}

export function inputsOf(rel: Rel): readonly Rel[] {
  switch (rel.kind) {
    case 'scan':
    case 'values':
    case 'function':
    case 'shared':
    case 'working':
      return NONE;
    case 'recursion':
      return [rel.start, rel.step];
    case 'with':
      return [rel.input, ...rel.queries.map((query) => query.rel)];
    case 'join':
      return [rel.left, rel.right];
    case 'set operation':
      return rel.inputs;
    case 'change':
      return [rel.change.source];
    default:
      return [rel.input];
  }
}

/** Rewrites the inputs of a relation. Returns the same object if no input changes, except for a `WithRel`. */
export function mapInputs(rel: Rel, change: (input: Rel) => Rel): Rel {
  switch (rel.kind) {
    case 'scan':
    case 'values':
    case 'function':
    case 'shared':
    case 'working':
      return rel;
    case 'recursion': {
      const start = change(rel.start);
      const step = change(rel.step);
      return start === rel.start && step === rel.step ? rel : { ...rel, start, step };
    }
    case 'with': {
      const queries = rel.queries.map((query) => ({ ...query, rel: change(query.rel) }));
      return { ...rel, input: change(rel.input), queries };
    }
    case 'set operation': {
      const inputs = mapSame(rel.inputs, change);
      return inputs === rel.inputs ? rel : { ...rel, inputs };
    }
    case 'join': {
      const left = change(rel.left);
      const right = change(rel.right);
      return left === rel.left && right === rel.right ? rel : { ...rel, left, right };
    }
    case 'change': {
      const source = change(rel.change.source);
      return source === rel.change.source ? rel : { ...rel, change: { ...rel.change, source } };
    }
    default: {
      const input = change(rel.input);
      return input === rel.input ? rel : { ...rel, input };
    }
  }
}

/** Rewrites a relation's own expressions, excluding those of its inputs. */
export function mapScalars(rel: Rel, change: (scalar: Scalar) => Scalar): Rel {
  switch (rel.kind) {
    case 'scan':
      return rel.guard === undefined ? rel : { ...rel, guard: change(rel.guard) };
    case 'set operation':
    case 'lock':
    case 'with':
    case 'shared':
    case 'recursion':
    case 'working':
      return rel;
    case 'values':
      if (rel.samples !== undefined) return rel;
      return { ...rel, rows: rel.rows.map((row) => row.map(change)) };
    case 'filter':
      return { ...rel, condition: change(rel.condition) };
    case 'project':
      return { ...rel, items: rel.items.map((item) => ({ ...item, expr: change(item.expr) })) };
    case 'function':
    case 'project set':
      return { ...rel, calls: rel.calls.map((call) => ({ ...call, args: call.args.map(change) })) };
    case 'join':
      return rel.condition === undefined ? rel : { ...rel, condition: change(rel.condition) };
    case 'aggregate':
      return {
        ...rel,
        groupBy: rel.groupBy.map((item) => ({ ...item, expr: change(item.expr) })),
        calls: rel.calls.map((call) => ({
          ...call,
          ...(call.direct && { direct: call.direct.map(change) }),
          args: call.args.map(change),
          filter: call.filter === undefined ? undefined : change(call.filter),
          orderBy: mapKeys(call.orderBy, change),
        })),
      };
    case 'window':
      return {
        ...rel,
        partitionBy: mapKeys(rel.partitionBy, change),
        orderBy: mapKeys(rel.orderBy, change),
        calls: rel.calls.map((call) => mapWindowCall(call, change)),
      };
    case 'sort':
      return { ...rel, keys: mapKeys(rel.keys, change) };
    case 'limit':
      return {
        ...rel,
        limit: rel.limit === undefined ? undefined : change(rel.limit),
        offset: rel.offset === undefined ? undefined : change(rel.offset),
        ties: rel.ties === undefined ? undefined : mapKeys(rel.ties, change),
      };
    case 'distinct':
      return rel.on === undefined ? rel : { ...rel, on: rel.on.map(change) };
    case 'change':
      return { ...rel, change: mapChange(rel.change, change) };
    default:
      return unreachable(rel);
  }
}

function mapKeys(keys: readonly SortKeyRel[], change: (scalar: Scalar) => Scalar): SortKeyRel[] {
  return keys.map((key) => ({ ...key, expr: change(key.expr) }));
}

export function mapWindowCall<T extends Omit<WindowCallRel, 'column'>>(
  call: T,
  change: (scalar: Scalar) => Scalar,
): T {
  const bound = ({ offset, ...rest }: FrameBoundRel): FrameBoundRel => {
    return { ...rest, offset: offset && change(offset) };
  };
  const { args, filter, frame } = call;
  return {
    ...call,
    args: args.map(change),
    filter: filter && change(filter),
    frame: { ...frame, start: bound(frame.start), end: bound(frame.end) },
  };
}

/** Returns true if `test` holds for a top-level expression of the relation, of its inputs or of its subqueries. */
export function someInRel(rel: Rel, test: (scalar: Scalar) => boolean): boolean {
  const scalars = scalarsOf(rel);
  for (let i = 0; i < scalars.length; i++) {
    const scalar = scalars[i] as Scalar;
    if (test(scalar) || (hasSubquery(scalar) && subqueriesIn(scalar, test))) return true;
  }
  const inputs = inputsOf(rel);
  for (let i = 0; i < inputs.length; i++) if (someInRel(inputs[i] as Rel, test)) return true;
  return false;
}

/** Returns true if running the relation again in the same statement gives the same rows and has no side effects. */
export function canRepeat(rel: Rel): boolean {
  return !isVolatileRel(rel) && !relsIn(rel).some((part) => part.kind === 'lock');
}

function subqueriesIn(scalar: Scalar, test: (scalar: Scalar) => boolean): boolean {
  return someScalar(scalar, (s) => s.kind === 'subquery' && someInRel(s.query, test));
}

/** Cache for `relsIn`, because the planner searches the same tree for many things. */
const relsByRoot = new WeakMap<Rel, readonly Rel[]>();

/** Returns all relations of a tree, including those of subqueries in its expressions. */
export function relsIn(rel: Rel): readonly Rel[] {
  let rels = relsByRoot.get(rel);
  if (rels === undefined) relsByRoot.set(rel, (rels = collectRels(rel, [])));
  return rels;
}

function collectRels(rel: Rel, into: Rel[]): Rel[] {
  into.push(rel);
  const inputs = inputsOf(rel);
  for (let i = 0; i < inputs.length; i++) collectRels(inputs[i] as Rel, into);
  relsInScalars(scalarsOf(rel), into);
  return into;
}

function relsInScalars(scalars: readonly Scalar[], into: Rel[]): void {
  for (let i = 0; i < scalars.length; i++) {
    const scalar = scalars[i] as Scalar;
    if (scalar.kind === 'subquery') collectRels(scalar.query, into);
    relsInScalars(operandsOf(scalar), into);
  }
}

/** Returns the outer references of a relation: the columns that it uses but that neither it nor its inputs produce. */
export function freeColumns(rel: Rel): ReadonlySet<ColumnId> {
  let free = freeByRel.get(rel);
  if (free === undefined) {
    const used = new Set<ColumnId>();
    const inputs = inputsOf(rel);
    for (const input of inputs) for (const id of freeColumns(input)) used.add(id);
    for (const scalar of scalarsOf(rel)) columnsIn(scalar, used);
    if (rel.kind === 'lock') for (const target of rel.targets) used.add(target.keyColumn.id);
    if (rel.kind === 'change') {
      const own = [...columnsOfChange(rel.change), ...columnsOfOutcome(rel.change.outcome)];
      for (const { id } of own) used.delete(id);
    }
    for (let i = 0; i < inputs.length; i++) deleteOutputs(used, inputs[i] as Rel);
    deleteOutputs(used, rel);
    freeByRel.set(rel, (free = used));
  }
  return free;
}

function deleteOutputs(ids: Set<ColumnId>, rel: Rel): void {
  if (ids.size === 0) return;
  const columns = outputColumns(rel);
  for (let i = 0; i < columns.length; i++) ids.delete((columns[i] as RelColumn).id);
}

const freeByRel = new WeakMap<Rel, ReadonlySet<ColumnId>>();

/**
 * Returns true if the expression calls a user's volatile function, which sees the rows that its statement has written
 * so far. Subqueries are inspected too.
 */
export function seesOwnWrites(scalar: Scalar): boolean {
  return someScalar(scalar, (part) =>
    part.kind === 'subquery'
      ? relSeesOwnWrites(part.query)
      : part.kind === 'call' && part.fn.routine?.volatility === 'volatile',
  );
}

export function relSeesOwnWrites(rel: Rel): boolean {
  return (
    callsVolatileSet(rel) ||
    scalarsOf(rel).some(seesOwnWrites) ||
    inputsOf(rel).some(relSeesOwnWrites)
  );
}

function callsVolatileSet(rel: Rel): boolean {
  if (rel.kind !== 'function' && rel.kind !== 'project set') return false;
  return rel.calls.some(({ fn }) => fn.routine?.volatility === 'volatile');
}

/**
 * Returns the user-defined routines that an expression calls, which need a session to run. Subqueries are not
 * inspected.
 */
export function routinesCalledBy(scalar: Scalar): CalledRoutine[] {
  const found: CalledRoutine[] = [];
  someScalar(scalar, (part) => {
    if (part.kind === 'call' && part.fn.routine !== undefined) found.push(part.fn.routine);
    return false;
  });
  return found;
}
