/**
 * Follows values through the columns of one statement (TXN-27): backward from a stored expression to the functions that
 * it derives from, and from each use of a value to the scanned columns that supply it.
 */
import type { Change } from '../algebra/change.ts';
import type { ProjectItem, Rel, RelColumn, SortKeyRel } from '../algebra/rel.ts';
import { outputColumns } from '../algebra/rel.ts';
import type { ColumnId, Scalar } from '../algebra/scalar.ts';
import { operandsOf, scalarsOf } from '../algebra/walk.ts';
import type { ResolvedSetFunction } from '../functions/function-types.ts';
import { type DrawSource, replayRuleOf } from '../functions/replay-rules.ts';

/** `routine` is a user-defined function, which may return any drawn value. `trigger` is for a column that only one assigns. */
export type Origin = DrawSource | 'routine' | 'trigger';

/** What a statement learns from a column. `extreme` is its maximum or minimum, if that is not used to choose rows. */
export type Usage = 'equality' | 'value' | 'extreme' | 'order';

const STRONGEST_FIRST = ['order', 'extreme', 'value'] as const;
const EQUALITIES: ReadonlySet<string> = new Set(['=', '<>']);

type Input = Scalar | ColumnId;
type Callee = Pick<ResolvedSetFunction, 'name' | 'routine' | 'volatility'>;

export class ColumnLineage {
  readonly #inputs = new Map<ColumnId, readonly Input[]>();
  /** The aggregate, window function or set-returning function that computes a column. */
  readonly #aggregates = new Map<ColumnId, string>();
  readonly #functions = new Map<ColumnId, Callee>();
  readonly #used: Record<Usage, Set<ColumnId>> = {
    equality: new Set(),
    value: new Set(),
    extreme: new Set(),
    order: new Set(),
  };

  /** `parts` are all relations of the statement, each before its inputs. The client gets the columns `outputs`. */
  constructor(parts: readonly Rel[], outputs: readonly ColumnId[]) {
    const named = new Map<string, readonly RelColumn[]>();
    for (const part of parts) this.#define(part, named);
    if (!parts.some(({ kind }) => kind === 'scan')) return;
    for (const id of outputs) this.#use(id, 'value');
    for (const part of parts) {
      for (const { expr } of sortKeysOf(part)) this.#use(expr, 'order');
      // A column that is merely passed on or aggregated counts as the result is used.
      if (part.kind !== 'project' && part.kind !== 'aggregate')
        for (const scalar of scalarsOf(part)) this.#use(scalar, 'value');
      else
        for (const scalar of scalarsOf(part))
          if (scalar.kind !== 'column') this.#use(scalar, 'value');
    }
  }

  /** Returns undefined if the statement at most tests the column for equality. */
  usageOf(id: ColumnId): Usage | undefined {
    return STRONGEST_FIRST.find((usage) => this.#used[usage].has(id));
  }

  originsOf(scalar: Scalar | undefined): Set<Origin> {
    const origins = new Set<Origin>();
    const reached = new Set<Input>(scalar && [scalar]);
    for (const input of reached) {
      const isColumn = typeof input === 'number';
      const callee = isColumn ? this.#functions.get(input) : input.kind === 'call' && input.fn;
      const origin = callee ? originOf(callee) : undefined;
      if (origin !== undefined) origins.add(origin);
      for (const next of isColumn ? (this.#inputs.get(input) ?? []) : inputsOf(input))
        reached.add(next);
    }
    return origins;
  }

  #define(rel: Rel, named: Map<string, readonly RelColumn[]>): void {
    switch (rel.kind) {
      case 'project':
        this.#defineItems(rel.items);
        return;
      case 'aggregate':
        this.#defineItems(rel.groupBy);
        for (const { column, args, aggregate } of rel.calls) {
          this.#inputs.set(column.id, args);
          this.#aggregates.set(column.id, aggregate.name);
        }
        return;
      case 'window':
        for (const { column, args, fn } of rel.calls) {
          this.#inputs.set(column.id, args);
          this.#aggregates.set(column.id, fn.name);
        }
        return;
      case 'function':
      case 'project set':
        for (const { column, args, fn } of rel.calls) {
          this.#inputs.set(column.id, args);
          this.#functions.set(column.id, fn);
        }
        return;
      case 'values':
        for (const [i, { id }] of rel.columns.entries())
          this.#inputs.set(id, rel.samples ?? rel.rows.flatMap((row) => row[i] ?? []));
        return;
      case 'set operation':
        this.#defineByPosition(rel.columns, rel.inputs.map(outputColumns));
        return;
      case 'recursion':
        named.set(`working ${rel.id}`, rel.columns);
        this.#defineByPosition(rel.columns, [rel.start, rel.step].map(outputColumns));
        return;
      case 'with':
        for (const { id, columns } of rel.queries) named.set(`shared ${id}`, columns);
        return;
      case 'shared':
      case 'working':
        this.#defineByPosition(rel.columns, [named.get(`${rel.kind} ${rel.id}`) ?? []]);
        return;
      case 'change':
        this.#defineChange(rel.change);
        return;
      default:
    }
  }

  #defineChange(change: Change): void {
    this.#defineItems(change.returning ?? []);
    if (change.kind !== 'insert') return;
    for (const columns of [change.columns, change.onConflict?.update?.excluded ?? []]) {
      for (const [i, { id }] of columns.entries()) this.#add(id, change.values[i]);
    }
  }

  #defineItems(items: readonly ProjectItem[]): void {
    for (const { column, expr } of items)
      if (expr.kind !== 'column' || expr.id !== column.id) this.#add(column.id, expr);
  }

  #defineByPosition(
    columns: readonly RelColumn[],
    inputs: readonly (readonly RelColumn[])[],
  ): void {
    for (const [i, { id }] of columns.entries()) {
      const ids = inputs.flatMap((input) => input[i]?.id ?? []);
      this.#inputs.set(id, [...(this.#inputs.get(id) ?? []), ...ids]);
    }
  }

  #add(id: ColumnId, input: Input | undefined): void {
    if (input !== undefined) this.#inputs.set(id, [...(this.#inputs.get(id) ?? []), input]);
  }

  /** A chain of common table expressions can be long, so this does not recurse. */
  #use(first: Input, firstUsage: Usage): void {
    const pending: [Input, Usage][] = [[first, firstUsage]];
    for (const [input, usage] of pending) {
      if (typeof input !== 'number') {
        const inner = operandUsage(input, usage);
        for (const each of inputsOf(input)) pending.push([each, inner]);
      } else if (!this.#used[usage].has(input)) {
        this.#used[usage].add(input);
        const inner = argumentUsage(this.#aggregates.get(input), usage);
        for (const each of this.#inputs.get(input) ?? []) pending.push([each, inner]);
      }
    }
  }
}

function originOf(callee: Callee): Origin | undefined {
  if (callee.routine !== undefined)
    return callee.volatility === 'immutable' ? undefined : 'routine';
  const { snapshot } = replayRuleOf(callee);
  return snapshot === 'independent' || snapshot === 'held' ? undefined : snapshot;
}

function inputsOf(scalar: Scalar): readonly Input[] {
  if (scalar.kind === 'column') return [scalar.id];
  if (scalar.kind === 'subquery') return scalar.column ? [scalar.column] : scalar.comparisons;
  return scalar.kind === 'call' && scalar.body ? [...scalar.args, scalar.body] : operandsOf(scalar);
}

function sortKeysOf(rel: Rel): readonly SortKeyRel[] {
  if (rel.kind === 'aggregate') return rel.calls.flatMap(({ orderBy }) => orderBy);
  return rel.kind === 'sort' ? rel.keys : rel.kind === 'window' ? rel.orderBy : [];
}

/** Returns how an expression uses its operands, if its own result is used as `usage`. */
function operandUsage(scalar: Scalar, usage: Usage): Usage {
  switch (scalar.kind) {
    case 'column':
    case 'cast':
    case 'collate':
    case 'coalesce':
    case 'subquery':
      return usage;
    case 'in':
    case 'is null':
    case 'is distinct':
      return 'equality';
    case 'binary':
    case 'quantified':
      if (EQUALITIES.has(scalar.operator.symbol)) return 'equality';
      if (/^[<>]=?$/.test(scalar.operator.symbol)) return 'order';
      break;
    default:
  }
  // The operators and functions of ranges compare or return their bounds.
  if (operandsOf(scalar).some(({ type }) => type.subtype !== undefined)) return 'order';
  return usage === 'equality' ? 'value' : usage;
}

function argumentUsage(aggregate: string | undefined, usage: Usage): Usage {
  if (aggregate === undefined) return usage;
  if (aggregate === 'count') return 'equality';
  if (aggregate !== 'max' && aggregate !== 'min') return 'value';
  return usage === 'value' || usage === 'extreme' ? 'extreme' : 'order';
}
