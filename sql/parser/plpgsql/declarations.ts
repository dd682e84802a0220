/** Parses a DECLARE section: variables, aliases and cursors. */
import { must } from '../../../base/assert.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { TypeName } from '../ast/ast.ts';
import type { Declaration, DeclaredType } from './ast-plpgsql.ts';
import type { BodyReader } from './body-reader.ts';
import { findVariable, withName } from './names.ts';

const TOKENS_AFTER_TYPE = [';', 'collate', 'not', ':=', '=', 'default', ',', ')'];

/** Reads declarations up to BEGIN. `label` is the label of the enclosing block. */
export function readDeclarations(reader: BodyReader, label: string | undefined): Declaration[] {
  const declarations: Declaration[] = [];
  const declared = new Set<string>();
  while (reader.word() !== 'begin') {
    if (reader.skip('declare')) continue;
    const { line, offset } = reader;
    const name = reader.peek()?.value ?? '';
    if (declared.has(name)) throw reader.syntaxError('duplicate declaration');
    if (findVariable(reader.names, [name]) !== undefined) reader.shadowing.push({ name, offset });
    declared.add(reader.name());
    if (reader.skip('alias')) {
      reader.expect('for');
      reader.names = withName(reader.names, label, reader.variable().variable, name);
    } else {
      const isCursor = ['cursor', 'scroll', 'no'].includes(reader.word());
      const declaration = (isCursor ? readCursor : readVariable)(reader, name, line);
      reader.names = withName(reader.names, label, declaration.variable);
      declarations.push(declaration);
    }
    reader.expect(';');
  }
  return declarations;
}

function readVariable(reader: BodyReader, name: string, line: number): Declaration {
  const isConstant = reader.skip('constant');
  const type = readType(reader, name);
  const collation =
    reader.word() === 'collate'
      ? reader.sql(reader.until(';', 'not', ':=', '=', 'default'), 'SELECT NULL::text ')
      : undefined;
  const { offset } = reader;
  const isNotNull = reader.skip('not');
  if (isNotNull) reader.expect('null');
  const value = reader.skip(':=', '=', 'default') ? reader.expression(';') : undefined;
  if (isNotNull && value === undefined) {
    const message = `variable "${name}" must have a default value, since it's declared NOT NULL`;
    throw reader.error(message, offset, SQLSTATE.NULL_VALUE_NOT_ALLOWED);
  }
  const variable = reader.newVariable({ name, isConstant, isNotNull });
  return { variable, type, collation, value, line };
}

/** Reads a cursor declaration. The variable holds the name of a portal, which initially is the variable's own name. */
function readCursor(reader: BodyReader, name: string, line: number): Declaration {
  const scroll = readScroll(reader);
  reader.expect('cursor');
  const cursor = reader.nested(() => {
    const parameters = reader.skip('(') ? reader.list(() => readParameter(reader, name)) : [];
    if (parameters.length > 0) reader.expect(')');
    reader.expect('for', 'is');
    return { parameters, scroll, query: reader.sql(reader.until(';')) };
  });
  const variable = reader.newVariable({ name, cursor });
  return {
    variable,
    type: { kind: 'name', name: typeNamed(['refcursor']) },
    value: undefined,
    line,
  };
}

function readParameter(reader: BodyReader, cursor: string): Declaration {
  const { line } = reader;
  const variable = reader.newVariable({ name: reader.name() });
  const type = readType(reader, variable.name);
  reader.names = withName(reader.names, cursor, variable);
  return { variable, type, value: undefined, line };
}

/** Returns true for SCROLL, false for NO SCROLL, and undefined if neither follows. */
export function readScroll(reader: BodyReader): boolean | undefined {
  if (!reader.skip('no')) return reader.skip('scroll') ? true : undefined;
  reader.expect('scroll');
  return false;
}

function readType(reader: BodyReader, name: string): DeclaredType {
  const type = readWrittenType(reader);
  reader.types.push({ name, type });
  let isArray = reader.skip('array');
  while (reader.skip('[')) {
    if (/^\d+$/.test(reader.word())) reader.next();
    reader.expect(']');
    isArray = true;
  }
  return isArray ? { kind: 'array of', element: type } : type;
}

function readWrittenType(reader: BodyReader): DeclaredType {
  let length = 1;
  while (reader.word(length) === '.') length += 2;
  if (reader.word(length) === '%') {
    const position = reader.offset;
    const parts = reader.dottedName();
    reader.next();
    if (reader.expect('type', 'rowtype') === 'rowtype') {
      return { kind: 'row of', name: typeNamed(parts) };
    }
    const target = findVariable(reader.names, parts);
    if (target !== undefined) return { kind: 'variable', target };
    return { kind: 'column', column: { parts, position } };
  }
  const piece = reader.until(...TOKENS_AFTER_TYPE);
  if (piece.text === '') throw reader.syntaxError('missing data type declaration');
  const { statement } = reader.sql(piece, 'SELECT NULL::').parsed;
  const body = statement.kind === 'query' ? statement.body : undefined;
  const [item] = body?.kind === 'select' && body.from.length === 0 ? body.items : [];
  if (item?.kind === 'select expr' && item.alias === undefined && item.expr.kind === 'cast') {
    return { kind: 'name', name: item.expr.type };
  }
  throw reader.error(`invalid type name "${piece.text}"`, piece.start);
}

function typeNamed(parts: readonly string[]): TypeName {
  const [name, schema] = [must(parts.at(-1)), parts.at(-2)];
  return {
    schema,
    name,
    modifiers: [],
    intervalFields: undefined,
    arrayDimensions: 0,
    position: 0,
  };
}
