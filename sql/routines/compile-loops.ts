/**
 * Compiles PL/pgSQL loops. FOR and FOREACH use one instruction to open an iterator, and a second one to advance it or
 * exit the loop.
 */
import { must } from '../../base/assert.ts';
import type { Steps } from '../../base/steps.ts';
import { SqlError } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { Control, Iteration, Target } from '../parser/plpgsql/ast-plpgsql.ts';
import type { ArrayValue, Datum, Row } from '../types/datum.ts';
import type { SqlType } from '../types/sql-type.ts';
import { INT4, RECORD, elementOf, isArrayType } from '../types/sql-type.ts';
import { displayName } from '../types/type-registry.ts';
import type { Activation, OpenConstruct } from './activation.ts';
import type { Compiler } from './compiler.ts';
import { compileCursorLoop } from './compile-cursors.ts';
import { compileSource, noRows } from './compile-sql.ts';
import type { Expression } from './expression.ts';
import type { NestedRows } from './host.ts';
import { inStatement } from './statement.ts';
import { assign, assignRow, typeOfTarget } from './targets.ts';
import { unmixed } from '../types/records/mixed-records.ts';
import type { Typed } from './statement.ts';

interface LoopIterator extends OpenConstruct {
  /** Assigns the next values to the loop variables. Returns false if there are no more values. */
  next(activation: Activation): boolean;
}

type Of<Kind> = Extract<Iteration, { kind: Kind }>;
type Begin = (activation: Activation) => LoopIterator;

const TITLES = {
  always: 'LOOP',
  while: 'WHILE',
  integers: 'FOR with integer loop variable',
  elements: 'FOREACH over array',
  query: 'FOR over SELECT rows',
  dynamic: 'FOR over EXECUTE statement',
  cursor: 'FOR over cursor',
};

export function compileLoop(
  compiler: Compiler,
  { label, iteration, statements, line }: Extract<Control, { kind: 'loop' }> & { line: number },
): void {
  const { code, found } = compiler;
  const kind = iteration.kind === 'rows' ? iteration.source.kind : iteration.kind;
  code.place = `line ${line} at ${TITLES[kind]}`;
  const exit = code.address();
  const turn = (continues: (activation: Activation) => boolean): void => {
    const start = code.mark(code.address());
    compiler.labels.set(label, { exit, continue: start });
    code.emit((activation) => {
      if (!continues(activation)) activation.jump(exit);
    });
    compiler.statements(statements);
    code.jump(start);
  };
  if (iteration.kind === 'always') turn(() => true);
  else if (iteration.kind === 'while') {
    const condition = compiler.expression(iteration.condition);
    turn((activation) => condition.isTrue(activation));
  } else {
    const begin = compileBegin(compiler, iteration);
    code.emit((activation) => activation.open.push(new Loop(begin(activation), activation, found)));
    code.within((depth) => turn((activation) => (activation.open[depth] as Loop).next()));
  }
  code.mark(exit);
}

/** A running FOR or FOREACH loop. However the loop ends, closing it sets FOUND to whether it ran at least once. */
class Loop implements OpenConstruct {
  readonly hold: OpenConstruct['hold'];
  readonly #iterator: LoopIterator;
  readonly #activation: Activation;
  readonly #found: number;
  #hasIterated = false;

  constructor(turns: LoopIterator, activation: Activation, found: number) {
    this.hold = turns.hold;
    this.#iterator = turns;
    this.#activation = activation;
    this.#found = found;
  }

  next(): boolean {
    return this.#iterator.next(this.#activation) && (this.#hasIterated = true);
  }

  close(): void {
    this.#iterator.close?.();
    this.#activation.values[this.#found] = this.#hasIterated;
  }
}

function compileBegin(compiler: Compiler, iteration: Of<'integers' | 'rows' | 'elements'>): Begin {
  if (iteration.kind === 'integers') return compileIntegers(compiler, iteration);
  if (iteration.kind === 'elements') return compileElements(compiler, iteration);
  const { source, targets } = iteration;
  if (source.kind === 'cursor') {
    const open = compileCursorLoop(compiler, source);
    return (activation) => {
      const rows = open(activation);
      activation.declare(must(targets[0]).variable.slot, RECORD, null);
      return new RowIterator(rows, targets);
    };
  }
  const statementIn = compileSource(compiler, source, { isLoop: true });
  return (activation) => {
    const statement = statementIn(activation);
    const rows = activation.host.once(() => inStatement(statement.open(true), statement.text));
    if (!activation.mayCommit) rows.fetchInGroups?.();
    if (rows.columns !== undefined) return new RowIterator(rows, targets);
    rows.close();
    throw noRows(statement);
  };
}

class RowIterator implements LoopIterator {
  readonly hold: OpenConstruct['hold'];
  readonly #rows: NestedRows;
  readonly #targets: readonly Target[];
  #isFirst = true;
  /**
   * The row that is fetched but not yet assigned, or null after the last row. The assignment may wait, and the
   * instruction then runs again.
   */
  #pending: Row | null | undefined;

  constructor(rows: NestedRows, targets: readonly Target[]) {
    this.hold = rows.changed === undefined ? rows.materialize?.bind(rows) : rejectTransactionEnd;
    this.#rows = rows;
    this.#targets = targets;
  }

  next(activation: Activation): boolean {
    if (this.#pending === undefined) this.#pending = this.#rows.tryNext?.();
    if (this.#pending === undefined) activation.host.waitFor(this.#fetch());
    const row = this.#pending ?? undefined;
    if (row !== undefined || this.#isFirst)
      assignRow(activation, this.#targets, this.#rows.columns ?? [], row);
    this.#pending = undefined;
    this.#isFirst = false;
    return row !== undefined;
  }

  *#fetch(): Steps<void> {
    this.#pending = (yield* this.#rows.next()) ?? null;
  }

  close(): void {
    this.#rows.close();
  }
}

function rejectTransactionEnd(): never {
  const message = 'cannot perform transaction commands inside a cursor loop that is not read-only';
  throw new SqlError(SQLSTATE.OBJECT_NOT_IN_PREREQUISITE_STATE, message);
}

function compileIntegers(compiler: Compiler, iteration: Of<'integers'>): Begin {
  const { slot } = iteration.variable;
  const from = compiler.expression(iteration.from);
  const to = compiler.expression(iteration.to);
  const by = iteration.by && compiler.expression(iteration.by);
  const sign = iteration.isReverse ? -1 : 1;
  return (activation) => {
    const integer = (expression: Expression, what: string): number => {
      const value = expression.as(activation, INT4);
      if (value !== null) return value as number;
      throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, `${what} of FOR loop cannot be null`);
    };
    let next = integer(from, 'lower bound');
    const last = integer(to, 'upper bound');
    const step = by === undefined ? 1 : integer(by, 'BY value');
    if (step <= 0) {
      const message = 'BY value of FOR loop must be greater than zero';
      throw new SqlError(SQLSTATE.INVALID_PARAMETER_VALUE, message);
    }
    activation.declare(slot, INT4, null);
    return {
      next({ values }): boolean {
        if ((next - last) * sign > 0) return false;
        values[slot] = next;
        next += step * sign;
        return true;
      },
    };
  };
}

function compileElements(compiler: Compiler, { targets, array, slice }: Of<'elements'>): Begin {
  const expression = compiler.expression(array);
  const target = must(targets[0]);
  return (activation) => {
    const { type, value } = expression.typed(activation);
    const { elements, lengths, lowerBounds } = requireArray(type, value, slice);
    if (isArrayType(typeOfTarget(activation, target)) !== slice > 0) {
      const what = slice > 0 ? '... SLICE loop variable must' : 'loop variable must not';
      throw new SqlError(SQLSTATE.DATATYPE_MISMATCH, `FOREACH ${what} be of an array type`);
    }
    const shape = { lengths: lengths.slice(-slice), lowerBounds: lowerBounds.slice(-slice) };
    const size = slice === 0 ? 1 : shape.lengths.reduce((all, length) => all * length);
    const element = elementOf(type);
    let at = 0;
    return {
      next(): boolean {
        if (at >= elements.length) return false;
        const first = elements[at] ?? null;
        if (slice > 0) {
          const part = { ...shape, elements: elements.slice(at, at + size) };
          assign(activation, target, { type, value: part });
        } else assignElement(activation, targets, { type: element, value: first });
        at += size;
        return true;
      },
    };
  };
}

/**
 * Assigns a FOREACH element to the loop's targets. A list of targets, or a single composite target, receives the fields
 * of a row.
 */
function assignElement(activation: Activation, targets: readonly Target[], element: Typed): void {
  const target = must(targets[0]);
  const takesRow = targets.length > 1 || typeOfTarget(activation, target).name === 'record';
  if (takesRow && element.value !== null && element.type.name !== 'record') {
    throw new SqlError(
      SQLSTATE.DATATYPE_MISMATCH,
      'cannot assign non-composite value to a row variable',
    );
  }
  if (targets.length === 1) {
    assign(activation, target, element);
    return;
  }
  const { type, value } = element.value === null ? element : unmixed(element.type, element.value);
  assignRow(activation, targets, type.fields ?? [], (value as ArrayValue | null)?.elements);
}

function requireArray(type: SqlType, value: Datum, slice: number): ArrayValue {
  if (value === null) {
    throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, 'FOREACH expression must not be null');
  }
  if (!isArrayType(type)) {
    const message = `FOREACH expression must yield an array, not type ${displayName(type)}`;
    throw new SqlError(SQLSTATE.DATATYPE_MISMATCH, message);
  }
  const array = value as ArrayValue;
  if (slice <= array.lengths.length) return array;
  const message = `slice dimension (${slice}) is out of the valid range 0..${array.lengths.length}`;
  throw new SqlError(SQLSTATE.ARRAY_SUBSCRIPT_ERROR, message);
}
