/**
 * Evaluates SQL/JSON paths as PostgreSQL does (section 9.16.2 of its manual). Lax mode unwraps an array where a step
 * needs its elements, treats a single value as an array of one, and ignores missing keys and elements. Strict mode
 * raises errors instead. Items are produced lazily, so a caller that needs only the first can stop early.
 */
import { must } from '../../../base/assert.ts';
import { SqlError } from '../../errors/sql-error.ts';
import { SQLSTATE } from '../../errors/sqlstate.ts';
import type { SqlState } from '../../errors/sqlstate.ts';
import {
  DECIMAL_ZERO,
  absDecimal,
  addDecimals,
  ceilDecimal,
  decimalOfFloat,
  divideDecimals,
  floorDecimal,
  formatDecimal,
  moduloDecimals,
  multiplyDecimals,
  subtractDecimals,
  truncateDecimal,
} from '../../types/numeric/decimal.ts';
import type { Decimal } from '../../types/numeric/decimal.ts';
import type {
  JsonPath,
  JsonPathItem,
  JsonPathMethod,
  JsonPathOperation,
  JsonPathRange,
} from '../../types/json/json-path.ts';
import type { ParsedJsonPath } from '../../types/json/json-path-parser.ts';
import { regexFlags } from '../../types/json/json-path-parser.ts';
import { JsonbNode } from '../../types/json/jsonb-node.ts';
import { FLOAT8 } from '../../types/sql-type.ts';
import { convertItem } from './path-conversions.ts';
import { decodeText } from '../../types/text-format.ts';
import { regexOf } from '../text/regex-functions.ts';
import { copyOf } from './jsonb-change.ts';
import { StepCounter, countNodes } from './step-counter.ts';
import { PathTime, comparePathTimes, pathTimeOf, typedPathTime } from './path-times.ts';
import {
  FALSE,
  NULL,
  PathFailure,
  TRUE,
  descendants,
  guarded,
  isNull,
  isNumber,
  isText,
  makeNode,
  numberNode,
  textNode,
  typeNameOf,
} from './path-values.ts';
import type { PathValue } from './path-values.ts';
import { spend } from '../../../base/work-budget.ts';
import { requireHeap } from '../../errors/out-of-memory.ts';
import type { ReadContext } from '../../types/format-context.ts';

/** Three-valued result of a predicate. `undefined` means unknown. */
type Truth = boolean | undefined;

/** Evaluation context set by the enclosing path steps. */
interface PathContext {
  /** The value of `@`. */
  readonly current: PathValue;
  /** Size of the innermost array being subscripted. `last` evaluates to `size - 1`. */
  readonly size: number;
  /** True if structural errors, such as a missing key, are ignored. */
  readonly isLenient: boolean;
}

export interface PathInput {
  readonly root: JsonbNode;
  /** Object that holds the path's variables. If it is undefined, every variable is null. */
  readonly variables: { find(name: string): PathValue | undefined } | undefined;
  /** True if datetime conversions may depend on the session's time zone, as in the `_tz` functions. */
  readonly usesZone: boolean;
  readonly ctx: ReadContext;
}

/** Cost of building the object for one `.keyvalue()` pair, in steps of the work budget. */
const PAIR_STEPS = 50;

export class PathEvaluator {
  readonly #input: PathInput;
  readonly #path: JsonPath;
  readonly #isLax: boolean;
  /** Numbers each jsonb document seen so far, for the ids that `.keyvalue()` reports. The root document is 0. */
  #documents: WeakMap<Buffer, number> | undefined;
  #documentCount = 1;
  readonly #steps = new StepCounter('the path');

  constructor({ path, isStrict }: ParsedJsonPath, input: PathInput) {
    this.#path = path;
    this.#isLax = !isStrict;
    this.#input = input;
  }

  /**
   * Yields the items that the path selects. Throws `PathFailure` for errors that `silent` may suppress, and `SqlError`
   * for all others.
   */
  values(): Iterable<PathValue> {
    const { root } = this.#input;
    return this.#run(this.#path, { current: root, size: -1, isLenient: this.#isLax }, root);
  }

  hasValues(): boolean {
    const { root } = this.#input;
    return this.#exists(this.#path, { current: root, size: -1, isLenient: this.#isLax }, root);
  }

  /**
   * Returns true if the path selects any item. Strict mode evaluates the whole path, because an error after the first
   * item still counts.
   */
  #exists(path: JsonPath, place: PathContext, value: PathValue): boolean {
    if (!this.#isLax) return [...this.#run(path, place, value)].length > 0;
    const [only, more] = path;
    // In an existence test, a final unary `+` or `-` skips non-numeric items instead of failing, as in PostgreSQL.
    if (only?.kind === 'sign' && more === undefined)
      return this.#operand(only.operand, place, value).some(isNumber);
    for (const _value of this.#run(path, place, value)) return true;
    return false;
  }

  #fail(sqlState: SqlState, message: string, hint?: string): PathFailure {
    return new PathFailure(new SqlError(sqlState, message, { hint }));
  }

  /**
   * Evaluates the path from step `at` onward. If `takesApart` is true, an array is unwrapped when that step needs its
   * elements.
   */
  *#run(
    path: JsonPath,
    place: PathContext,
    value: PathValue,
    takesApart = this.#isLax,
    at = 0,
  ): Iterable<PathValue> {
    const item = path[at];
    if (item === undefined) {
      yield value;
      return;
    }
    const isArray = value instanceof JsonbNode && value.kind === 'array';
    if (takesApart && isArray && WANTS_ELEMENT.has(item.kind) && !KEEPS_ARRAY.has(methodOf(item))) {
      spend(value.count);
      for (const element of value.elements()) {
        yield* this.#run(path, place, element, false, at);
      }
      return;
    }
    const isLast = at === path.length - 1;
    const there = item.kind === '**' ? { ...place, isLenient: true } : place;
    for (const found of this.#step(item, place, value)) {
      // Each item is yielded through the generators of all earlier steps, so its cost grows with `at`.
      this.#steps.next(at + 1);
      if (isLast) yield found;
      else yield* this.#run(path, there, found, this.#isLax, at + 1);
    }
  }

  /** Returns the items that one path step produces from `value`. */
  #step(item: JsonPathItem, place: PathContext, value: PathValue): Iterable<PathValue> {
    switch (item.kind) {
      case '$':
        return [this.#input.root];
      case '@':
        return [place.current];
      case 'null':
        return [NULL];
      case 'true':
      case 'false':
        return [item.kind === 'true' ? TRUE : FALSE];
      case 'string':
      case 'number':
        return [constantOf(item)];
      case 'variable':
        return [this.#variable(item.text)];
      case 'last':
        return [makeNode((out) => out.number(String(place.size - 1)))];
      case 'key': {
        const member = this.#member(item.text, place, value);
        return member === undefined ? [] : [member];
      }
      case '*':
        return this.#members(place, value);
      case '[*]':
        return this.#elements(place, value, 'wildcard array');
      case 'subscripts':
        return this.#subscripted(item.ranges, place, value);
      case '**': {
        const below = descendants(value, item.first, item.last, this.#steps);
        return item.first === 0 ? withFirst(value, below) : below;
      }
      case 'filter': {
        const truth = this.#isTrue(item.condition, { ...place, current: value }, value);
        return truth === true ? [value] : [];
      }
      case 'method':
        return this.#method(item, place, value);
      case 'sign':
        return this.#signed(item.sign, item.operand, place, value);
      case 'operation':
        if (isArithmetic(item)) return [this.#calculated(item, place, value)];
        break;
      default:
        break;
    }
    const truth = this.#isTrue([item], place, value);
    return [truth === undefined ? NULL : truth ? TRUE : FALSE];
  }

  #variable(name: string): PathValue {
    const { variables } = this.#input;
    const found = variables === undefined ? NULL : variables.find(name);
    if (found !== undefined) return found;
    const message = `could not find jsonpath variable "${name}"`;
    throw new SqlError(SQLSTATE.UNDEFINED_OBJECT, message);
  }

  #member(name: string, { isLenient }: PathContext, value: PathValue): JsonbNode | undefined {
    const isObject = value instanceof JsonbNode && value.kind === 'object';
    const found = isObject ? value.find(name) : undefined;
    if (found !== undefined || isLenient) return found;
    throw this.#fail(
      SQLSTATE.SQL_JSON_MEMBER_NOT_FOUND,
      isObject
        ? `JSON object does not contain key "${name}"`
        : 'jsonpath member accessor can only be applied to an object',
    );
  }

  #members({ isLenient }: PathContext, value: PathValue): Iterable<JsonbNode> {
    if (value instanceof JsonbNode && value.kind === 'object') {
      return Array.from(value.entries(), ([, member]) => member);
    }
    if (isLenient) return [];
    throw this.#fail(
      SQLSTATE.SQL_JSON_OBJECT_NOT_FOUND,
      'jsonpath wildcard member accessor can only be applied to an object',
    );
  }

  #elements({ isLenient }: PathContext, value: PathValue, what: string): Iterable<PathValue> {
    if (value instanceof JsonbNode && value.kind === 'array') return value.elements();
    if (this.#isLax) return [value];
    if (isLenient) return [];
    throw this.#fail(
      SQLSTATE.SQL_JSON_ARRAY_NOT_FOUND,
      `jsonpath ${what} accessor can only be applied to an array`,
    );
  }

  *#subscripted(
    ranges: readonly JsonPathRange[],
    place: PathContext,
    value: PathValue,
  ): Iterable<PathValue> {
    const array = value instanceof JsonbNode && value.kind === 'array' ? value : undefined;
    if (array === undefined && !this.#isLax) {
      // For a non-array in strict mode, `#elements` either yields nothing or throws.
      yield* this.#elements(place, value, 'array');
      return;
    }
    const size = array?.count ?? 1;
    const inside = { ...place, size };
    for (const { from, to } of ranges) {
      const first = this.#index(from, inside, value);
      const last = to === undefined ? first : this.#index(to, inside, value);
      if (!place.isLenient && (first < 0 || first > last || last >= size)) {
        throw this.#fail(
          SQLSTATE.INVALID_SQL_JSON_SUBSCRIPT,
          'jsonpath array subscript is out of bounds',
        );
      }
      for (let i = Math.max(first, 0); i <= Math.min(last, size - 1); i++) {
        yield array?.elementAt(i) ?? value;
      }
    }
  }

  #index(path: JsonPath, place: PathContext, value: PathValue): number {
    const [found, more] = [...this.#run(path, place, value)];
    if (!isNumber(found) || more !== undefined) {
      throw this.#fail(
        SQLSTATE.INVALID_SQL_JSON_SUBSCRIPT,
        'jsonpath array subscript is not a single numeric value',
      );
    }
    const index = Number(formatDecimal(truncateDecimal(found.decimal, 0)));
    if (index >= -2147483648 && index <= 2147483647) return index;
    throw this.#fail(
      SQLSTATE.INVALID_SQL_JSON_SUBSCRIPT,
      'jsonpath array subscript is out of integer range',
    );
  }

  // -- methods ------------------------------------------------------------------------------------------------------

  *#method(
    { name, template, args = [] }: Extract<JsonPathItem, { kind: 'method' }>,
    { isLenient }: PathContext,
    value: PathValue,
  ): Iterable<PathValue> {
    switch (name) {
      case 'type':
        yield textNode(typeNameOf(value));
        return;
      case 'size': {
        const isArray = value instanceof JsonbNode && value.kind === 'array';
        if (isArray || this.#isLax) {
          yield makeNode((out) => out.number(String(isArray ? value.count : 1)));
        } else if (!isLenient) {
          throw this.#fail(SQLSTATE.SQL_JSON_ARRAY_NOT_FOUND, methodMessage(name, 'an array'));
        }
        return;
      }
      case 'abs':
      case 'floor':
      case 'ceiling':
        if (!isNumber(value))
          throw this.#fail(
            SQLSTATE.NON_NUMERIC_SQL_JSON_ITEM,
            methodMessage(name, 'a numeric value'),
          );
        yield numberNode(ROUNDINGS[name](value.decimal));
        return;
      case 'double':
        yield this.#double(value);
        return;
      case 'date':
      case 'time':
      case 'time_tz':
      case 'timestamp':
      case 'timestamp_tz':
      case 'datetime': {
        if (!(value instanceof JsonbNode) || value.kind !== 'string') {
          throw this.#fail(
            SQLSTATE.INVALID_ARGUMENT_FOR_SQL_JSON_DATETIME_FUNCTION,
            methodMessage(name, 'a string'),
          );
        }
        yield guarded(() =>
          name === 'datetime'
            ? pathTimeOf(value.text, template)
            : typedPathTime(name, value.text, args[0], this.#input),
        );
        return;
      }
      case 'keyvalue':
        yield* this.#pairs(value);
        return;
      default:
        yield convertItem(name, args, value, this.#input.ctx);
    }
  }

  #double(value: PathValue): JsonbNode {
    const isText = value instanceof JsonbNode && value.kind === 'string';
    if (!isText && !isNumber(value)) {
      throw this.#fail(
        SQLSTATE.NON_NUMERIC_SQL_JSON_ITEM,
        methodMessage('double', 'a string or numeric value'),
      );
    }
    let number = NaN;
    try {
      number = decodeText(FLOAT8, value.text, this.#input.ctx) as number;
    } catch (error) {
      if (!(error instanceof SqlError)) throw error;
    }
    if (!Number.isFinite(number)) {
      throw this.#fail(
        SQLSTATE.NON_NUMERIC_SQL_JSON_ITEM,
        isText
          ? 'string argument of jsonpath item method .double() is not a valid representation of a double precision number'
          : 'numeric argument of jsonpath item method .double() is out of range for type double precision',
      );
    }
    return isText ? numberNode(decimalOfFloat(number)) : value;
  }

  *#pairs(value: PathValue): Iterable<JsonbNode> {
    if (!(value instanceof JsonbNode) || value.kind !== 'object') {
      throw this.#fail(SQLSTATE.SQL_JSON_OBJECT_NOT_FOUND, methodMessage('keyvalue', 'an object'));
    }
    const id = this.#idOf(value);
    for (const [key, member] of value.entries()) {
      const { length } = member.bytes;
      spend(PAIR_STEPS + length / 100);
      requireHeap(length);
      yield makeNode((out) =>
        out.object([
          ['key', (into) => into.string(key)],
          ['value', copyOf(member)],
          ['id', (into) => into.number(id)],
        ]),
      );
    }
  }

  /** Returns the object id that `.keyvalue()` reports. Ids are unique per object, and the root's is 0. */
  #idOf(node: JsonbNode): string {
    this.#documents ??= new WeakMap([[this.#input.root.document, 0]]);
    let document = this.#documents.get(node.document);
    if (document === undefined)
      this.#documents.set(node.document, (document = this.#documentCount++));
    return String(document * DOCUMENT_IDS + node.distanceToEnd);
  }

  // -- arithmetic ---------------------------------------------------------------------------------------------------

  /** Evaluates an operand. In lax mode, arrays in the result are unwrapped unless `takesApart` is false. */
  #operand(path: JsonPath, place: PathContext, value: PathValue, takesApart = true): PathValue[] {
    const found: PathValue[] = [];
    for (const each of this.#run(path, place, value)) found.push(each);
    if (!takesApart || !this.#isLax) return found;
    if (!found.some((each) => each instanceof JsonbNode && each.isContainer)) return found;
    return found.flatMap((each) => {
      if (!(each instanceof JsonbNode) || each.kind !== 'array') return [each];
      countNodes(each.count);
      return [...each.elements()];
    });
  }

  #calculated(item: JsonPathOperation, place: PathContext, value: PathValue): JsonbNode {
    const sides = [item.left, item.right].map((side) => this.#operand(side, place, value));
    const [left, right] = sides.map(([only, more], i) => {
      if (isNumber(only) && more === undefined) return only.decimal;
      const which = i === 0 ? 'left' : 'right';
      throw this.#fail(
        SQLSTATE.SINGLETON_SQL_JSON_ITEM_REQUIRED,
        `${which} operand of jsonpath operator ${item.operator} is not a single numeric value`,
      );
    });
    const calculate = must(ARITHMETIC.get(item.operator));
    return guarded(() => numberNode(calculate(must(left), must(right))));
  }

  *#signed(
    sign: '+' | '-',
    operand: JsonPath,
    place: PathContext,
    value: PathValue,
  ): Iterable<JsonbNode> {
    for (const each of this.#operand(operand, place, value)) {
      if (!isNumber(each)) {
        const message = `operand of unary jsonpath operator ${sign} is not a numeric value`;
        throw this.#fail(SQLSTATE.SQL_JSON_NUMBER_NOT_FOUND, message);
      }
      yield sign === '+' ? each : numberNode(subtractDecimals(DECIMAL_ZERO, each.decimal));
    }
  }

  // -- conditions ---------------------------------------------------------------------------------------------------

  #isTrue(path: JsonPath, place: PathContext, value: PathValue): Truth {
    const item = must(path[0]);
    const ask = (part: JsonPath): Truth => this.#isTrue(part, place, value);
    switch (item.kind) {
      case 'not': {
        const truth = ask(item.operand);
        return truth === undefined ? undefined : !truth;
      }
      case 'is unknown':
        return ask(item.operand) === undefined;
      case 'exists':
        return unknownOnFailure(() => this.#exists(item.operand, place, value));
      case 'like_regex': {
        const regex = regexOf(item.pattern, regexFlags(item.flags));
        return this.#anyPairMatches(item.operand, undefined, place, value, (text) =>
          isText(text) ? regex.test(text.text) : undefined,
        );
      }
      case 'operation':
        break;
      default:
        throw new Error(`${item.kind} is not a jsonpath predicate`);
    }
    const { operator, left, right } = item;
    if (operator === '&&') return allOf(ask(left), () => ask(right));
    if (operator === '||') return anyOf(ask(left), () => ask(right));
    if (operator === 'starts with') {
      return this.#anyPairMatches(left, right, place, value, (whole, start) =>
        isText(whole) && isText(start) ? whole.text.startsWith(start.text) : undefined,
      );
    }
    return this.#anyPairMatches(left, right, place, value, (a, b) => this.#compare(operator, a, b));
  }

  /**
   * Returns true if `test` is true for any pair of left and right items. Strict mode examines all pairs, and any
   * unknown pair makes the result unknown.
   */
  #anyPairMatches(
    left: JsonPath,
    right: JsonPath | undefined,
    place: PathContext,
    value: PathValue,
    test: (left: PathValue, right: PathValue | undefined) => Truth,
  ): Truth {
    return unknownOnFailure(() => {
      const lefts = this.#operand(left, place, value);
      const rights = right === undefined ? [undefined] : this.#operand(right, place, value);
      let hasUnknown = false;
      let isFound = false;
      for (const a of lefts) {
        for (const b of rights) {
          this.#steps.next();
          const truth = test(a, b);
          if (truth === true && this.#isLax) return true;
          if (truth === undefined && !this.#isLax) return undefined;
          isFound ||= truth === true;
          hasUnknown ||= truth === undefined;
        }
      }
      return isFound || (hasUnknown ? undefined : false);
    });
  }

  #compare(operator: string, a: PathValue, b: PathValue | undefined): Truth {
    const order = this.#order(operator, a, must(b));
    if (typeof order !== 'number') return order;
    switch (operator) {
      case '==':
        return order === 0;
      case '!=':
        return order !== 0;
      case '<':
        return order < 0;
      case '<=':
        return order <= 0;
      case '>':
        return order > 0;
      default:
        return order >= 0;
    }
  }

  /**
   * Returns the sort order of two items as a number. If they have no order, returns the truth value of the comparison
   * instead.
   */
  #order(operator: string, a: PathValue, b: PathValue): number | Truth {
    if (a instanceof PathTime || b instanceof PathTime) {
      if (a instanceof PathTime && b instanceof PathTime) {
        return comparePathTimes(a, b, this.#input.usesZone, this.#input.ctx);
      }
      return isNull(a) || isNull(b) ? operator === '!=' : undefined;
    }
    const [one, other] = [typeNameOf(a), typeNameOf(b)];
    if (one !== other) return one === 'null' || other === 'null' ? operator === '!=' : undefined;
    switch (a.kind) {
      case 'null':
        return 0;
      case 'number':
        return a.compareNumber(b);
      case 'string':
        return a.compareText(b);
      case 'true':
      case 'false':
        return (a.kind === 'true' ? 1 : 0) - (b.kind === 'true' ? 1 : 0);
      default:
        return undefined;
    }
  }
}

/** Number of `.keyvalue()` object ids reserved for each document. */
const DOCUMENT_IDS = 10_000_000_000;
const WANTS_ELEMENT = new Set<JsonPathItem['kind']>(['key', '*', 'filter', 'method']);
const KEEPS_ARRAY = new Set<JsonPathMethod | undefined>(['type', 'size']);
const ROUNDINGS = { abs: absDecimal, floor: floorDecimal, ceiling: ceilDecimal };
const ARITHMETIC = new Map<string, (a: Decimal, b: Decimal) => Decimal>([
  ['+', addDecimals],
  ['-', subtractDecimals],
  ['*', multiplyDecimals],
  ['/', divideDecimals],
  ['%', moduloDecimals],
]);

function* withFirst(first: PathValue, rest: Iterable<PathValue>): Iterable<PathValue> {
  yield first;
  yield* rest;
}

const constants = new WeakMap<JsonPathItem, JsonbNode>();

function constantOf(item: JsonPathItem & { readonly text: string }): JsonbNode {
  let node = constants.get(item);
  if (node === undefined) {
    node = item.kind === 'string' ? textNode(item.text) : makeNode((out) => out.number(item.text));
    constants.set(item, node);
  }
  return node;
}

function isArithmetic({ operator }: JsonPathOperation): boolean {
  return ARITHMETIC.has(operator);
}

function methodOf(item: JsonPathItem): JsonPathMethod | undefined {
  return item.kind === 'method' ? item.name : undefined;
}

function methodMessage(name: string, what: string): string {
  return `jsonpath item method .${name}() can only be applied to ${what}`;
}

function unknownOnFailure(ask: () => Truth): Truth {
  try {
    return ask();
  } catch (error) {
    if (error instanceof PathFailure) return undefined;
    throw error;
  }
}

function allOf(left: Truth, right: () => Truth): Truth {
  if (left === false) return false;
  const other = right();
  return other === true ? left : other;
}

function anyOf(left: Truth, right: () => Truth): Truth {
  if (left === true) return true;
  const other = right();
  return other === false ? left : other;
}
