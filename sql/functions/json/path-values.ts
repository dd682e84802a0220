/** The items that SQL/JSON path evaluation works on: parts of jsonb values, computed jsonb values, and datetimes. */
import { SqlError } from '../../errors/sql-error.ts';
import { formatDecimal } from '../../types/numeric/decimal.ts';
import type { Decimal } from '../../types/numeric/decimal.ts';
import { LAST_LEVEL } from '../../types/json/json-path.ts';
import { JsonbNode } from '../../types/json/jsonb-node.ts';
import type { WriteJsonb } from '../../types/json/jsonb-writer.ts';
import { JsonbWriter } from '../../types/json/jsonb-writer.ts';
import { displayName } from '../../types/type-registry.ts';
import { PathTime } from './path-times.ts';
import type { StepCounter } from './step-counter.ts';

/** An item of a path evaluation. Datetime items exist only during evaluation, and become strings in the result. */
export type PathValue = JsonbNode | PathTime;

/** A suppressible path error. Inside a predicate it makes the result unknown, and `silent` mode ignores it. */
export class PathFailure extends Error {
  readonly error: SqlError;

  constructor(error: SqlError) {
    super(error.message);
    this.error = error;
  }
}

export const makeNode = (write: WriteJsonb): JsonbNode => JsonbNode.of(JsonbWriter.make(write));
export const [NULL, TRUE, FALSE] = (['null', 'true', 'false'] as const).map((kind) =>
  makeNode((out) => out.scalar(kind)),
) as [JsonbNode, JsonbNode, JsonbNode];
export const numberNode = (value: Decimal): JsonbNode =>
  makeNode((out) => out.number(formatDecimal(value)));
export const textNode = (text: string): JsonbNode => makeNode((out) => out.string(text));

export function asNode(value: PathValue): JsonbNode {
  return value instanceof PathTime ? textNode(value.text) : value;
}

export function typeNameOf(value: PathValue): string {
  if (value instanceof PathTime) return displayName(value.type);
  return value.kind === 'true' || value.kind === 'false' ? 'boolean' : value.kind;
}

export function isNumber(value: PathValue | undefined): value is JsonbNode {
  return value instanceof JsonbNode && value.kind === 'number';
}

export function isText(value: PathValue | undefined): value is JsonbNode {
  return value instanceof JsonbNode && value.kind === 'string';
}

export function isNull(value: PathValue): boolean {
  return value instanceof JsonbNode && value.kind === 'null';
}

/**
 * Implements `.**`. Yields the descendants from depth `first` to depth `last`, in document order. If both bounds are
 * `LAST_LEVEL`, yields only scalars.
 */
export function* descendants(
  value: PathValue,
  first: number,
  last: number,
  steps: StepCounter,
): Iterable<JsonbNode> {
  const isOfLeaves = first === LAST_LEVEL && last === LAST_LEVEL;
  const open = last === 0 ? [] : [membersOf(value)];
  for (let members = open.at(-1); members !== undefined; members = open.at(-1)) {
    const next = members.next();
    const level = open.length;
    if (next.done === true) {
      open.pop();
      continue;
    }
    steps.next();
    const member = next.value;
    if (level >= first || (isOfLeaves && !member.isContainer)) yield member;
    if (level < last) open.push(membersOf(member));
  }
}

function* membersOf(value: PathValue): Generator<JsonbNode, void> {
  if (!(value instanceof JsonbNode)) return;
  if (value.kind === 'array') yield* value.elements();
  if (value.kind === 'object') for (const [, member] of value.entries()) yield member;
}

/** Checks for an error that a value causes, as opposed to a lack of resources, a conflict or a missing feature. */
export function isDataError(error: unknown): error is SqlError {
  return error instanceof SqlError && /^(22|23|3F|42(?!501))/.test(error.sqlState);
}

/** Runs `compute` and converts a data error to a suppressible `PathFailure`. */
export function guarded<T>(compute: () => T): T {
  try {
    return compute();
  } catch (error) {
    throw isDataError(error) ? new PathFailure(error) : error;
  }
}
