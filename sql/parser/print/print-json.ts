/** Deparses SQL/JSON in the standard syntax, with the clauses that were written. */
import type {
  Expr,
  FunctionCall,
  Identifier,
  JsonBehavior,
  JsonClauses,
  JsonColumn,
  JsonFormat,
  Query,
  TypeName,
} from '../ast/ast.ts';

/** The functions of print.ts, which imports this module. */
interface Printers {
  readonly expr: (expr: Expr) => string;
  readonly type: (type: TypeName) => string;
  readonly query: (query: Query) => string;
  readonly name: (name: string) => string;
}

function words(...parts: readonly (string | false | undefined)[]): string {
  return parts.filter(Boolean).join(' ');
}

export function printJsonFormat({ encoding }: JsonFormat): string {
  return words('FORMAT JSON', encoding && `ENCODING ${encoding}`);
}

/** Prints a call without its FILTER and OVER clauses. `order` is its printed ORDER BY clause. */
export function printJsonCall(
  print: Printers,
  { name, args, json = {} }: FunctionCall,
  order: string,
): string {
  const { source, passing = [], onNull, isUnique, returning, format, columns } = json;
  const hasPairs = name.startsWith('json_object');
  const values = args.map(
    (arg, i) => (i === 0 ? '' : hasPairs && i % 2 === 1 ? ' : ' : ', ') + print.expr(arg),
  );
  const variables = passing.map((each) => `${print.expr(each.value)} AS ${print.name(each.name)}`);
  const content = words(
    values.join('') + order,
    source && words(print.query(source.query), source.format && printJsonFormat(source.format)),
    printPathName(print, json.pathName),
    passing.length > 0 && `PASSING ${variables.join(', ')}`,
    onNull && `${onNull.toUpperCase()} ON NULL`,
    isUnique !== undefined && `${isUnique ? 'WITH' : 'WITHOUT'} UNIQUE KEYS`,
    returning && `RETURNING ${print.type(returning)}`,
    format && printJsonFormat(format),
    columns && printColumns(print, columns),
    printBehaviors(print, json),
  );
  return `${name.toUpperCase()}(${content})`;
}

function printPathName(print: Printers, name: Identifier | undefined): string | undefined {
  return name && `AS ${print.name(name.name)}`;
}

function printColumns(print: Printers, columns: readonly JsonColumn[]): string {
  const printed = columns.map((column) => {
    const path = column.path && `PATH ${print.expr(column.path)}`;
    if (column.role === 'nested')
      return words(
        'NESTED',
        path,
        printPathName(print, column.pathName),
        printColumns(print, column.columns),
      );
    const { returning, format } = column.clauses;
    return words(
      column.name === 'nested' ? '"nested"' : print.name(column.name),
      returning === undefined ? 'FOR ORDINALITY' : print.type(returning),
      format && printJsonFormat(format),
      column.role === 'exists' && 'EXISTS',
      path,
      printBehaviors(print, column.clauses),
    );
  });
  return `COLUMNS (${printed.join(', ')})`;
}

function printBehaviors(
  print: Printers,
  { wrapper, quotes, onEmpty, onError }: JsonClauses,
): string {
  const behavior = ({ action, value }: JsonBehavior): string =>
    words(action.toUpperCase(), value && print.expr(value));
  return words(
    wrapper && words(wrapper !== 'without' && 'WITH', wrapper.toUpperCase(), 'WRAPPER'),
    quotes && `${quotes.toUpperCase()} QUOTES`,
    onEmpty && `${behavior(onEmpty)} ON EMPTY`,
    onError && `${behavior(onError)} ON ERROR`,
  );
}
