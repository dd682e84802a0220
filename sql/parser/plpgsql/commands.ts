/** Parses the simple statements of PL/pgSQL, which contain no other statements, up to their semicolon. */
import { must } from '../../../base/assert.ts';
import { conditionsNamed, isSqlState } from '../../errors/condition-names.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { Command, CursorCall, Into, Raise, RowSource, Sql } from './ast-plpgsql.ts';
import type { BodyReader } from './body-reader.ts';
import { SELECT } from './body-reader.ts';
import { readScroll } from './declarations.ts';
import type { Variable } from './names.ts';
import { findVariable } from './names.ts';
import type { Names } from './names.ts';

/** The properties of the enclosing routine that affect how its body is parsed. */
export interface EnclosingRoutine {
  /** The predeclared variables, such as the parameters and FOUND. They occupy the first slots. */
  readonly names: Names;
  readonly slotCount: number;
  /** 'value' if RETURN takes an expression. The other values give the reason why it takes none. */
  readonly returns: 'value' | 'void' | 'procedure' | 'outputs';
  readonly returnsSet: boolean;
}

const LEVELS = ['debug', 'log', 'info', 'notice', 'warning', 'exception'] as const;
const RAISE_OPTIONS = 'errcode message detail hint column constraint datatype table schema'.split(
  ' ',
);
const CURRENT_ITEMS = ['row_count', 'pg_context', 'pg_routine_oid'];
const STACKED_ITEMS = [
  'returned_sqlstate',
  'column_name',
  'constraint_name',
  'pg_datatype_name',
  'message_text',
  'table_name',
  'schema_name',
  'pg_exception_detail',
  'pg_exception_hint',
  'pg_exception_context',
];

export function readCommand(reader: BodyReader, enclosing: EnclosingRoutine): Command {
  if (isAssignmentNext(reader)) return readAssignment(reader);
  const word = reader.word();
  const { offset } = reader;
  if (word === 'call' || word === 'do') return { kind: 'call', sql: reader.sql(reader.until(';')) };
  const read = COMMANDS.get(word);
  if (read === undefined) return readSql(reader);
  reader.next();
  return read(reader, { ...enclosing, offset });
}

/** Parses a statement whose first keyword has been consumed. `offset` is the position of that keyword. */
type Read = (reader: BodyReader, place: EnclosingRoutine & { readonly offset: number }) => Command;

const COMMANDS: ReadonlyMap<string, Read> = new Map<string, Read>([
  ['null', () => ({ kind: 'null' })],
  ['perform', (reader) => ({ kind: 'perform', sql: reader.sql(reader.until(';'), SELECT) })],
  ['execute', readExecute],
  ['return', readReturnRows],
  ['raise', readRaise],
  ['assert', readAssert],
  ['get', readDiagnostics],
  ['open', readOpen],
  ['fetch', (reader) => readFetch(reader, false)],
  ['move', (reader) => readFetch(reader, true)],
  ['close', (reader) => ({ kind: 'close', cursor: reader.variable().variable })],
  ['commit', (reader) => readEnd(reader, 'commit')],
  ['rollback', (reader) => readEnd(reader, 'rollback')],
]);

function isAssignmentNext(reader: BodyReader): boolean {
  let length = 1;
  while (reader.word(length) === '.') length += 2;
  return reader.isName() && [':=', '=', '['].includes(reader.word(length));
}

function readAssignment(reader: BodyReader): Command {
  const target = reader.target();
  const subscripts = reader.until(':=', '=');
  reader.next();
  const value = reader.expression(';');
  if (subscripts.text === '') return { kind: 'assignment', target, part: undefined, value };
  const piece = { ...subscripts, text: `${subscripts.text} = NULL` };
  const { text, parsed, names } = reader.sql(piece, 'UPDATE t SET a');
  const [item] = parsed.statement.kind === 'update' ? parsed.statement.set : [];
  if (item?.kind !== 'set column') throw reader.error('syntax error', subscripts.start);
  return { kind: 'assignment', target, part: { text, names, column: item.column }, value };
}

/** Reads an embedded SQL statement. An INTO clause is replaced by spaces, so that error positions stay correct. */
function readSql(reader: BodyReader): Command {
  const start = reader.offset;
  const isDefinition = reader.word() === 'create';
  let text = '';
  let into: Into | undefined;
  let [depth, atomics] = [0, 0];
  for (let before = ''; !reader.isAtEnd && (reader.word() !== ';' || depth + atomics > 0);) {
    const word = reader.word();
    if (word === 'into' && before !== 'insert' && before !== 'merge' && atomics === 0) {
      if (into !== undefined) throw reader.syntaxError('INTO specified more than once');
      reader.next();
      into = readInto(reader);
      text = text.padEnd(reader.offset - start);
      continue;
    }
    if (word === '(') depth++;
    if (word === ')' && depth > 0) depth--;
    if (isDefinition && (word === 'atomic' || (word === 'case' && atomics > 0))) atomics++;
    if (word === 'end' && atomics > 0) atomics--;
    reader.next();
    text += reader.text.slice(start + text.length, reader.offset);
    before = word;
  }
  if (reader.isAtEnd) throw reader.syntaxError('unexpected end of function definition');
  const query = reader.sql({ text: text.trimEnd(), start });
  return { kind: 'sql', source: { kind: 'query', query }, into };
}

function readInto(reader: BodyReader): Into {
  return { isStrict: reader.skip('strict'), targets: reader.list(() => reader.target()) };
}

/** Reads the query text and the USING arguments after EXECUTE. */
export function readDynamic(reader: BodyReader, end: string): RowSource {
  const text = reader.expression(end, 'using');
  const using = reader.skip('using') ? reader.list(() => reader.expression(end, ',')) : [];
  return { kind: 'dynamic', text, using };
}

function readExecute(reader: BodyReader): Command {
  const text = reader.expression(';', 'into', 'using');
  let into: Into | undefined;
  let using: readonly Sql[] | undefined;
  for (;;) {
    if (into === undefined && reader.skip('into')) into = readInto(reader);
    else if (using === undefined && reader.skip('using')) {
      using = reader.list(() => reader.expression(';', ',', 'into'));
    } else return { kind: 'sql', source: { kind: 'dynamic', text, using: using ?? [] }, into };
  }
}

function readRows(reader: BodyReader): RowSource {
  if (reader.skip('execute')) return readDynamic(reader, ';');
  return { kind: 'query', query: reader.sql(reader.until(';')) };
}

function readReturnRows(reader: BodyReader, place: Parameters<Read>[1]): Command {
  const word = reader.expect('next', 'query');
  if (!place.returnsSet) {
    const message = `cannot use RETURN ${word.toUpperCase()} in a non-SETOF function`;
    throw reader.error(message, place.offset, SQLSTATE.DATATYPE_MISMATCH);
  }
  if (word === 'query') return { kind: 'return query', source: readRows(reader) };
  if (place.returns !== 'outputs') return { kind: 'return next', value: reader.expression(';') };
  if (reader.word() === ';') return { kind: 'return next', value: undefined };
  const message = 'RETURN NEXT cannot have a parameter in function with OUT parameters';
  throw reader.error(message, reader.offset, SQLSTATE.DATATYPE_MISMATCH);
}

export function readSqlState(reader: BodyReader): string {
  if (!isSqlState(reader.peek()?.value ?? '')) throw reader.syntaxError('invalid SQLSTATE code');
  return reader.next().value;
}

function readRaise(reader: BodyReader): Command {
  if (reader.word() === ';') return { kind: 'raise again' };
  const level = reader.take(...LEVELS) ?? 'exception';
  const text = reader.string();
  const condition = text === undefined ? readCondition(reader) : undefined;
  const values: Sql[] = [];
  while (text !== undefined && reader.skip(',')) values.push(reader.expression(';', ',', 'using'));
  const format = text === undefined ? undefined : splitAtPlaceholders(text);
  if (format !== undefined && format.length - 1 !== values.length) {
    const how = format.length - 1 < values.length ? 'many' : 'few';
    throw new SqlError(SQLSTATE.SYNTAX_ERROR, `too ${how} parameters specified for RAISE`);
  }
  const options = reader.skip('using') ? reader.list(() => readRaiseOption(reader)) : [];
  return { kind: 'raise', level, condition, format, values, options };
}

function readCondition(reader: BodyReader): Raise['condition'] {
  if (reader.word() === 'using') return undefined;
  if (reader.skip('sqlstate')) {
    const sqlState = readSqlState(reader);
    return { name: sqlState, sqlState };
  }
  const name = reader.name();
  return { name, sqlState: must(conditionsNamed(name)[0]) };
}

/** Splits a RAISE format string at its `%` placeholders. `%%` is a literal percent sign. */
function splitAtPlaceholders(format: string): readonly string[] {
  const texts = [''];
  for (const part of format.split(/(%%?)/)) {
    if (part === '%') texts.push('');
    else texts.push(`${texts.pop()}${part === '%%' ? '%' : part}`);
  }
  return texts;
}

function readRaiseOption(reader: BodyReader): Raise['options'][number] {
  const name = reader.take(...RAISE_OPTIONS);
  if (name === undefined) throw reader.syntaxError('unrecognized RAISE statement option');
  reader.expect('=', ':=');
  return { name, value: reader.expression(';', ',') };
}

function readAssert(reader: BodyReader): Command {
  const condition = reader.expression(';', ',');
  const message = reader.skip(',') ? reader.expression(';') : undefined;
  return { kind: 'assert', condition, message };
}

function readDiagnostics(reader: BodyReader, { offset }: Parameters<Read>[1]): Command {
  const isStacked = reader.take('current', 'stacked') === 'stacked';
  reader.expect('diagnostics');
  const items = reader.list(() => {
    const target = reader.target();
    reader.expect('=', ':=');
    const name = reader.take(...CURRENT_ITEMS, ...STACKED_ITEMS);
    if (name === undefined) throw reader.syntaxError('unrecognized GET DIAGNOSTICS item');
    if (name === 'pg_context' || STACKED_ITEMS.includes(name) === isStacked)
      return { target, name };
    const where = `GET ${isStacked ? 'STACKED' : 'CURRENT'} DIAGNOSTICS`;
    throw reader.error(`diagnostics item ${name.toUpperCase()} is not allowed in ${where}`, offset);
  });
  return { kind: 'diagnostics', isStacked, items };
}

function readOpen(reader: BodyReader): Command {
  const isBound = findVariable(reader.names, [reader.peek()?.value ?? ''])?.variable.cursor;
  if (isBound !== undefined) {
    const source = readCursorCall(reader);
    return { kind: 'open', cursor: source.cursor, scroll: isBound.scroll, source };
  }
  const { variable: cursor } = reader.variable();
  const scroll = readScroll(reader);
  reader.expect('for');
  return { kind: 'open', cursor, scroll, source: readRows(reader) };
}

export function readCursorCall(reader: BodyReader): CursorCall {
  const { variable: cursor } = reader.variable();
  const { parameters } = must(cursor.cursor);
  const hasArguments = reader.word() === '(';
  if (hasArguments !== parameters.length > 0) {
    throw reader.error(`cursor "${cursor.name}" has ${hasArguments ? 'no ' : ''}arguments`);
  }
  return { kind: 'cursor', cursor, args: hasArguments ? readArguments(reader, cursor) : [] };
}

/** Reads the positional or named arguments of a cursor, and returns them in parameter order. */
function readArguments(reader: BodyReader, { name, cursor }: Variable): readonly Sql[] {
  const names = must(cursor).parameters.map(({ variable }) => variable.name);
  const args: Sql[] = [];
  for (let i = 0; i < names.length; i++) {
    if (reader.word() === ')') throw reader.error(`not enough arguments for cursor "${name}"`);
    reader.expect(i === 0 ? '(' : ',');
    const { offset } = reader;
    const given = [':=', '=>'].includes(reader.word(1)) ? reader.name() : undefined;
    if (given !== undefined) reader.next();
    const at = given === undefined ? i : names.indexOf(given);
    if (at < 0) throw reader.error(`cursor "${name}" has no argument named "${given}"`, offset);
    if (at in args) {
      const message = `value for parameter "${names[at]}" of cursor "${name}" specified more than once`;
      throw reader.error(message, offset);
    }
    args[at] = reader.expression(')', ',');
  }
  if (!reader.skip(')')) throw reader.error(`too many arguments for cursor "${name}"`);
  return args;
}

type Movement = Pick<Extract<Command, { kind: 'fetch' }>, 'direction' | 'count'>;

function readFetch(reader: BodyReader, isMove: boolean): Command {
  const offset = reader.peek(-1)?.startOffset;
  const movement = readMovement(reader);
  reader.skip('from', 'in');
  const { variable: cursor } = reader.variable();
  if (isMove) return { kind: 'fetch', cursor, ...movement, targets: undefined };
  const { direction, count } = movement;
  if (typeof count !== 'number' && direction !== 'absolute' && direction !== 'relative') {
    const message = 'FETCH statement cannot return multiple rows';
    throw reader.error(message, offset, SQLSTATE.FEATURE_NOT_SUPPORTED);
  }
  reader.expect('into');
  return { kind: 'fetch', cursor, ...movement, targets: reader.list(() => reader.target()) };
}

function readMovement(reader: BodyReader): Movement {
  const word = reader.take('next', 'prior', 'first', 'last', 'absolute', 'relative');
  switch (word) {
    case 'next':
    case 'prior':
      return { direction: word === 'next' ? 'forward' : 'backward', count: 1 };
    case 'first':
    case 'last':
      return { direction: 'absolute', count: word === 'first' ? 1 : -1 };
    case 'absolute':
    case 'relative':
      return { direction: word, count: reader.expression('from', 'in') };
    case undefined: {
      const direction = reader.take('forward', 'backward') ?? 'forward';
      if (reader.skip('all')) return { direction, count: 'all' };
      const isOne =
        ['from', 'in'].includes(reader.word()) || ['into', ';'].includes(reader.word(1));
      return { direction, count: isOne ? 1 : reader.expression('from', 'in') };
    }
  }
}

function readEnd(reader: BodyReader, kind: 'commit' | 'rollback'): Command {
  if (!reader.skip('and')) return { kind, andChain: false };
  const andChain = !reader.skip('no');
  reader.expect('chain');
  return { kind, andChain };
}
