/**
 * Compiles the PL/pgSQL cursor statements OPEN, FETCH, MOVE and CLOSE. Cursors belong to the session, and a cursor
 * variable contains only the cursor's name.
 */
import { must } from '../../base/assert.ts';
import type { Steps } from '../../base/steps.ts';
import { wait } from '../../base/steps.ts';
import { SqlError, datatypeMismatch } from '../errors/sql-error.ts';
import { SQLSTATE } from '../errors/sqlstate.ts';
import type { DeclareCursor, FetchCursor, Statement } from '../parser/ast/ast-statement.ts';
import type { Command, CursorCall, RowSource } from '../parser/plpgsql/ast-plpgsql.ts';
import type { Variable } from '../parser/plpgsql/names.ts';
import { listArray } from '../types/arrays/array.ts';
import type { Datum, Row } from '../types/datum.ts';
import { REFCURSOR } from '../types/modules/refcursor.ts';
import { INT4 } from '../types/sql-type.ts';
import { arrayOf } from '../types/type-registry.ts';
import type { Activation } from './activation.ts';
import { declaredType } from './compile-blocks.ts';
import { compileSource, noRows } from './compile-sql.ts';
import type { Compiler } from './compiler.ts';
import { typeOfRows } from './conversions.ts';
import type { NestedRows, Outcome } from './host.ts';
import type { Runnable } from './statement.ts';
import { dynamicStatement, outcomeOf } from './statement.ts';
import { assignRow } from './targets.ts';

type Of<Kind> = Extract<Command, { kind: Kind }>;

export function compileOpen(compiler: Compiler, { cursor, scroll, source }: Of<'open'>): void {
  const open = compileOpening(compiler, source, cursor, scroll);
  compiler.code.emit((activation) => {
    activation.values[cursor.slot] = open(activation);
  });
}

/** Returns a function that opens the cursor and returns its name. */
function compileOpening(
  compiler: Compiler,
  source: RowSource | CursorCall,
  cursor: Variable,
  scroll: boolean | undefined,
): (activation: Activation) => string {
  const statementIn =
    source.kind === 'cursor' ? compileCursorCall(compiler, source) : compileQuery(compiler, source);
  return (activation) => {
    const statement = statementIn(activation);
    const name = valueOf(activation, cursor);
    const { host } = activation;
    return host.once(() => declare(activation, statement, name ?? host.cursorName(), scroll));
  };
}

function compileQuery(compiler: Compiler, source: RowSource): (activation: Activation) => Runnable {
  const isCursor = source.kind === 'query' && source.query.parsed.statement.kind === 'query';
  return compileSource(compiler, source, { isCursor });
}

/**
 * Runs a statement that returns rows but is not a query, such as `INSERT ... RETURNING`. Returns a query over the
 * buffered rows, on which a cursor can be declared.
 */
function* asQuery(activation: Activation, statement: Runnable): Steps<Runnable> {
  const { host } = activation;
  const held = host.newMemoryCharge();
  const rows: Datum[] = [];
  const keep = (row: Row): Steps<void> => {
    const value = listArray(row);
    held.add(host.bytesOf(value));
    return wait(void rows.push(value));
  };
  try {
    const { columns } = yield* outcomeOf(statement, Infinity, 0, keep);
    if (columns === undefined) throw noRows(statement);
    const text = 'SELECT * FROM pg_catalog.unnest($1)';
    const given = { type: must(arrayOf(typeOfRows(columns))), value: listArray(rows) };
    const [parsed] = yield* host.parse(text);
    return dynamicStatement(activation, { text, parsed: must(parsed) }, [given]);
  } finally {
    held.reset();
  }
}

function* declare(
  activation: Activation,
  written: Runnable,
  name: string,
  scroll: boolean | undefined,
): Steps<string> {
  const isQuery = written.parsed.statement.kind === 'query';
  const statement = isQuery ? written : yield* asQuery(activation, written);
  const query = statement.parsed.statement as DeclareCursor['query'];
  const declaration: DeclareCursor = {
    kind: 'declare cursor',
    name,
    isBinary: false,
    isInsensitive: false,
    scroll,
    withHold: false,
    query,
    position: 0,
  };
  try {
    const open = (): Steps<NestedRows> => statement.open(false, declaration);
    yield* outcomeOf({ text: statement.text, open }, 0, 0);
  } catch (error) {
    if (!(error instanceof SqlError) || error.sqlState !== SQLSTATE.DUPLICATE_CURSOR) throw error;
    throw new SqlError(error.sqlState, `cursor "${name}" already in use`);
  }
  return name;
}

function compileCursorCall(
  compiler: Compiler,
  { cursor, args }: CursorCall,
): (activation: Activation) => Runnable {
  const { query, parameters } = must(cursor.cursor);
  const statementIn = compileQuery(compiler, { kind: 'query', query });
  const given = parameters.map((parameter, i) => ({
    slot: parameter.variable.slot,
    typeOf: declaredType(parameter),
    expression: compiler.expression(must(args[i])),
  }));
  return (activation) => {
    for (const { slot, typeOf, expression } of given) {
      const type = typeOf(activation);
      activation.declare(slot, type, expression.as(activation, type));
    }
    return statementIn(activation);
  };
}

/**
 * Returns a function that opens the cursor of a `FOR ... IN cursor` loop and returns its rows. Closing the rows closes
 * the cursor.
 */
export function compileCursorLoop(
  compiler: Compiler,
  call: CursorCall,
): (activation: Activation) => NestedRows {
  const open = compileOpening(compiler, call, call.cursor, must(call.cursor.cursor).scroll);
  return (activation) => new CursorLoopRows(activation, open(activation));
}

class CursorLoopRows implements NestedRows {
  columns: NestedRows['columns'];
  readonly changed = undefined;
  readonly #activation: Activation;
  readonly #name: string;

  constructor(activation: Activation, name: string) {
    this.#activation = activation;
    this.#name = name;
  }

  *next(): Steps<Row | undefined> {
    const movement = { name: this.#name, direction: 'forward', count: 1 } as const;
    return this.#rowOf(yield* fetch(this.#activation, movement, false));
  }

  tryNext(): Row | undefined {
    const outcome = this.#activation.host.tryFetch?.(this.#name);
    return outcome && this.#rowOf(outcome);
  }

  #rowOf({ columns, first }: Outcome): Row | undefined {
    this.columns = columns;
    return first;
  }

  *materialize(): Steps<void> {
    const holding = this.#activation.host.holdCursor?.(this.#name);
    if (holding !== undefined) yield* holding;
  }

  close(): void {
    this.#activation.host.closeCursor(this.#name);
  }
}

function fetch(
  activation: Activation,
  { name, direction, count }: Pick<FetchCursor, 'name' | 'direction' | 'count'>,
  isMove: boolean,
): Steps<Outcome> {
  const isNext = !isMove && direction === 'forward' && count === 1;
  const outcome = isNext ? activation.host.tryFetch?.(name) : undefined;
  if (outcome !== undefined) return wait(outcome);
  return run(activation, { kind: 'fetch', isMove, name, direction, count, position: 0 });
}

function run(activation: Activation, statement: Statement): Steps<Outcome> {
  const parsed = { statement, start: 0, end: 0, parameterCount: 0 };
  return outcomeOf(dynamicStatement(activation, { text: '', parsed }, []), 1);
}

function valueOf({ types, values }: Activation, { slot, name }: Variable): string | null {
  if (types[slot]?.oid === REFCURSOR.oid) return values[slot] as string | null;
  throw datatypeMismatch(`variable "${name}" must be of type cursor or refcursor`);
}

function nameIn(activation: Activation, cursor: Variable): string {
  const value = valueOf(activation, cursor);
  if (value !== null) return value;
  throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, `cursor variable "${cursor.name}" is null`);
}

export function compileFetch(compiler: Compiler, statement: Of<'fetch'>): void {
  const { cursor, direction, targets } = statement;
  const written = statement.count;
  const given = typeof written === 'object' ? compiler.expression(written) : written;
  compiler.code.emit((activation) => {
    const name = nameIn(activation, cursor);
    const count = typeof given === 'object' ? (given.as(activation, INT4) as number | null) : given;
    if (count === null) {
      const message = 'relative or absolute cursor position is null';
      throw new SqlError(SQLSTATE.NULL_VALUE_NOT_ALLOWED, message);
    }
    const outcome = activation.host.once(() =>
      fetch(activation, { name, direction, count }, targets === undefined),
    );
    if (targets !== undefined) assignRow(activation, targets, outcome.columns ?? [], outcome.first);
    activation.rowCount = outcome.count;
    activation.values[compiler.found] = outcome.count > 0;
  });
}

export function compileClose({ code }: Compiler, { cursor }: Of<'close'>): void {
  code.emit((activation) => {
    const name = nameIn(activation, cursor);
    activation.host.once(() => run(activation, { kind: 'close', name, position: 0 }));
  });
}
