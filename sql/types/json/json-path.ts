/** The syntax tree of SQL/JSON paths, and its canonical text as PostgreSQL prints it: `$."a"[*]?(@ > 1)`. */
import { plainNumber } from './json-number.ts';

/**
 * The items of a path, from left to right. The first item produces the starting value, and the others are accessors.
 */
export type JsonPath = readonly JsonPathItem[];

export type JsonPathItem =
  | { readonly kind: '$' | '@' | 'last' | '[*]' | '*' | 'null' | 'true' | 'false' }
  | { readonly kind: 'key' | 'string' | 'variable'; readonly text: string }
  | { readonly kind: 'number'; readonly text: string }
  | { readonly kind: 'subscripts'; readonly ranges: readonly JsonPathRange[] }
  /** The recursive wildcard `**{first to last}`, which matches descendants at these depths. */
  | { readonly kind: '**'; readonly first: number; readonly last: number }
  | { readonly kind: 'filter'; readonly condition: JsonPath }
  | {
      readonly kind: 'method';
      readonly name: JsonPathMethod;
      readonly template?: string;
      /** The digits of a precision and a scale. */
      readonly args?: readonly string[];
    }
  | JsonPathOperation
  | { readonly kind: 'sign'; readonly sign: '+' | '-'; readonly operand: JsonPath }
  | { readonly kind: 'not' | 'exists' | 'is unknown'; readonly operand: JsonPath }
  | {
      readonly kind: 'like_regex';
      readonly operand: JsonPath;
      readonly pattern: string;
      /** The regular expression flags, in the order `ismxq`. */
      readonly flags: string;
    };

export interface JsonPathRange {
  readonly from: JsonPath;
  readonly to: JsonPath | undefined;
}

export interface JsonPathOperation {
  readonly kind: 'operation';
  readonly operator: JsonPathOperator;
  readonly left: JsonPath;
  readonly right: JsonPath;
}

export const JSON_PATH_METHODS = [
  'abs',
  'size',
  'type',
  'floor',
  'double',
  'ceiling',
  'datetime',
  'keyvalue',
  'bigint',
  'boolean',
  'decimal',
  'integer',
  'number',
  'string',
  'date',
  'time',
  'time_tz',
  'timestamp',
  'timestamp_tz',
] as const;
export type JsonPathMethod = (typeof JSON_PATH_METHODS)[number];

export type JsonPathOperator =
  | '||'
  | '&&'
  | '=='
  | '!='
  | '<'
  | '<='
  | '>'
  | '>='
  | 'starts with'
  | '+'
  | '-'
  | '*'
  | '/'
  | '%';

/** The level that represents `last` in `**{last}`. */
export const LAST_LEVEL = 4294967295;

const PRIORITY: Readonly<Record<JsonPathOperator, number>> = {
  '||': 0,
  '&&': 1,
  '==': 2,
  '!=': 2,
  '<': 2,
  '<=': 2,
  '>': 2,
  '>=': 2,
  'starts with': 2,
  '+': 3,
  '-': 3,
  '*': 4,
  '/': 4,
  '%': 4,
};
const SIGN_PRIORITY = 5;

function priorityOf([first]: JsonPath): number {
  if (first?.kind === 'operation') return PRIORITY[first.operator];
  return first?.kind === 'sign' ? SIGN_PRIORITY : 6;
}

export function formatJsonPath(path: JsonPath, isStrict: boolean): string {
  return (isStrict ? 'strict ' : '') + formatPath(path, true);
}

/** Formats a path. With `isApart`, a leading operation is put in parentheses. */
function formatPath(path: JsonPath, isApart: boolean): string {
  return path
    .map((item, i) => formatItem(item, i > 0 || isApart, i > 0 ? '.' : '', i < path.length - 1))
    .join('');
}

function formatItem(item: JsonPathItem, isApart: boolean, dot: string, hasNext: boolean): string {
  const enclosed = (text: string): string => (isApart ? `(${text})` : text);
  const within = (operand: JsonPath, priority: number): string =>
    formatPath(operand, priorityOf(operand) <= priority);
  switch (item.kind) {
    case 'key':
      return dot + JSON.stringify(item.text);
    case 'string':
      return JSON.stringify(item.text);
    case 'variable':
      return `$${JSON.stringify(item.text)}`;
    case 'number': {
      const text = plainNumber(item.text);
      return hasNext ? `(${text})` : text;
    }
    case '*':
      return `${dot}*`;
    case '**':
      return `${dot}**${formatLevels(item.first, item.last)}`;
    case 'subscripts': {
      const ranges = item.ranges.map(({ from, to }) => {
        return formatPath(from, false) + (to === undefined ? '' : ` to ${formatPath(to, false)}`);
      });
      return `[${ranges.join()}]`;
    }
    case 'filter':
      return `?(${formatPath(item.condition, false)})`;
    case 'method': {
      const template = item.template === undefined ? '' : JSON.stringify(item.template);
      return `.${item.name}(${item.args?.join() ?? template})`;
    }
    case 'operation': {
      const { operator, left, right } = item;
      const priority = PRIORITY[operator];
      return enclosed(`${within(left, priority)} ${operator} ${within(right, priority)}`);
    }
    case 'sign':
      return enclosed(item.sign + within(item.operand, SIGN_PRIORITY));
    case 'not':
      return `!(${formatPath(item.operand, false)})`;
    case 'exists':
      return `exists (${formatPath(item.operand, false)})`;
    case 'is unknown':
      return `(${formatPath(item.operand, false)}) is unknown`;
    case 'like_regex': {
      const flags = item.flags === '' ? '' : ` flag "${item.flags}"`;
      const pattern = JSON.stringify(item.pattern);
      return enclosed(`${within(item.operand, 2)} like_regex ${pattern}${flags}`);
    }
    default:
      return item.kind;
  }
}

function formatLevels(first: number, last: number): string {
  const shown = (level: number): string => (level === LAST_LEVEL ? 'last' : String(level));
  if (first === 0 && last === LAST_LEVEL) return '';
  return first === last ? `{${shown(first)}}` : `{${shown(first)} to ${shown(last)}}`;
}
