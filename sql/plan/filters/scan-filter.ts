/**
 * Builds the read filter of a table scan (TXN-20): the columns that the scan decodes, and those of its conditions that
 * a leader can evaluate cheaply from the stored row. Leaving out a condition is safe, because the filter then matches
 * more rows. Parts that do not depend on the row are evaluated when the scan opens, and become parameters.
 *
 * The shape is built on the first execution in a transaction. A filter is encoded only when it is sent or needed.
 */
import { must } from '../../../base/assert.ts';
import type { ReadFilter, ReservedRows } from '../../../base/kv/read-filter.ts';
import { attempt } from '../../../base/kv/read-filter.ts';
import type { Exposure, RowRestriction, SortKeyRel } from '../../algebra/rel.ts';
import type { ColumnId, Scalar } from '../../algebra/scalar.ts';
import {
  columnsIn,
  isImmutable,
  isVolatile,
  looksUpObjectNames,
  mayWait,
  rewriteScalar,
  someScalar,
  termCount,
} from '../../algebra/walk.ts';
import type { TableDescriptor } from '../../catalog/descriptors.ts';
import { mayOffload } from '../../compile/costly-calls.ts';
import type { Compiled, ScalarFrame } from '../../compile/frame.ts';
import type { Frame, Cutoff } from '../frame.ts';
import { NO_ROW } from '../../compile/frame.ts';
import type { RowEnv } from '../../compile/row-env.ts';
import { codecOf, keyColumnsOf } from '../../exec/tables/table-codec.ts';
import { isPlainComparison, resolveBinary } from '../../functions/operators/operators.ts';
import { TEXT_ARRAY } from '../../functions/text/text-lists.ts';
import { keyKeepsValue } from '../../rowcodec/row-key.ts';
import { rowBytes } from '../../types/datum-size.ts';
import type { Row } from '../../types/datum.ts';
import type { SqlType } from '../../types/sql-type.ts';
import { BOOL, TEXT } from '../../types/sql-type.ts';
import { or } from '../../binder/expressions/predicates.ts';
import type { CutoffRequest } from './cutoff.ts';
import type { FilterShape } from './filter-codec.ts';
import { encodeFilter, shapeText } from './filter-codec.ts';
import type { JoinValues } from './join-values.ts';
import type { Narrowing } from './narrowing.ts';
import { operandOf } from './narrowing.ts';
import { threshold } from '../../../base/thresholds.ts';

/** Limit on the expression nodes of a filter. Conditions beyond it are left out. */
const TERMS_MAX = threshold('scan-filter.TERMS_MAX', 500, 2);

/** The operators and functions that a leader evaluates. Their time and results are small if their arguments are. */
const CHEAP_OPERATORS: ReadonlySet<string> = new Set(
  '= <> < <= > >= + - * / % & | || -> ->> #> #>> ? ~~ !~~ ~~* !~~*'.split(' '),
);
const CHEAP_FUNCTIONS: ReadonlySet<string> = new Set(
  `abs array_length btrim cardinality char_length date_part date_trunc extract left length lower ltrim mod right
  rtrim starts_with strpos substr upper box circle point daterange int4range int8range numrange tsrange tstzrange`.split(
    /\s+/,
  ),
);
/**
 * The operators that a leader evaluates only if their right operand does not depend on the row, and their left operand
 * has one of `SEARCHED_TYPES`. The size of a filter and its work budget then limit their time.
 */
const SEARCH_OPERATORS: ReadonlySet<string> = new Set('~ ~* !~ !~* @> <@ ?| ?&'.split(' '));
const SEARCHED_TYPES: ReadonlySet<string> = new Set(['text', 'citext', 'jsonb']);

export interface FilteredScan {
  /** The id of the scan's key column, by which a `Narrowing` refers to it. */
  readonly id: ColumnId;
  readonly table: TableDescriptor;
  /** The ordinal of the table column in each slot of `env`. These are all the columns that the statement uses. */
  readonly ordinals: readonly number[];
  readonly env: RowEnv;
  /** The row security conditions and the other conditions, except those that the scanned keys imply. */
  readonly guard: readonly Scalar[];
  readonly conditions: readonly Scalar[];
  readonly restriction: RowRestriction | undefined;
  readonly exposure?: Exposure | undefined;
  readonly cutoff: CutoffRequest | undefined;
}

export interface ScanFilters {
  /** Returns the filter for one execution of the scan, or undefined if every write to its keys matters. */
  readonly ofRows: (frame: Frame) => ReadFilter | undefined;
  /** Returns a filter that is valid for all frames of an execution. It has no conditions on outer rows. */
  readonly ofLookups: (frame: Frame) => ReadFilter | undefined;
}

export const NO_FILTERS: ScanFilters = { ofRows: () => undefined, ofLookups: () => undefined };

const NO_JOINS: readonly JoinValues[] = [];

export function planScanFilters(scan: FilteredScan): ScanFilters {
  let columnFilter: ReadFilter | undefined;
  const usesAll = scan.ordinals.length === scan.table.columns.length;
  const withoutConditions = (): ReadFilter | undefined => {
    if (usesAll) return undefined;
    return (columnFilter ??= new ScanFilter(new ShapeBuilder(scan, false).finish(), NO_ROW));
  };
  let templates: Map<string, Template> | undefined;
  const ofRows = (frame: Frame): ReadFilter | undefined => {
    const { txn, isInterleaved, exposedTo } = frame.execution;
    if (txn === undefined) return undefined;
    // The scan could outlast a change of settings, and so of stable functions.
    const allowsStable = isInterleaved !== true;
    const joins = frame.joinValues ?? NO_JOINS;
    let key = allowsStable ? 'stable' : 'immutable';
    if (joins !== NO_JOINS) for (const { narrowing } of joins) key += ` ${narrowing.id}`;
    let template = (templates ??= new Map<string, Template>()).get(key);
    if (template === undefined) {
      templates.set(key, (template = templateOf(scan, allowsStable, joins)));
    }
    if (exposedTo !== undefined) template = withExposure(template, scan, exposedTo);
    if (template.isEmpty && template.policy === undefined) return withoutConditions();
    // A parameter may fail although no row would have needed its value.
    const parameters = attempt(parametersOf.bind(undefined, template, frame));
    if (parameters === undefined) return withoutConditions();
    const isOwn = frame.cutoff?.sort === scan.cutoff?.sort;
    return new ScanFilter(template, parameters, isOwn ? frame.cutoff : undefined, joins);
  };
  let ofLookups: ScanFilters['ofLookups'] | undefined;
  return {
    ofRows,
    ofLookups: (frame) => (ofLookups ??= planLookupFilter(scan) ?? withoutConditions)(frame),
  };
}

/** A filter with all conditions of an exposed scan has no hidden rows, like one with all conditions of a policy. */
function withExposure(
  template: Template,
  { exposure, guard, conditions }: FilteredScan,
  { role, isInDefiner }: NonNullable<Frame['execution']['exposedTo']>,
): Template {
  const isExposed = exposure?.byStatement === true || (exposure?.byView === true && !isInDefiner);
  if (!isExposed || !template.hasAllConditions || template.policy?.role === role) return template;
  return { ...template, policy: { role, isImpliedByKeys: guard.length + conditions.length === 0 } };
}

/** Returns undefined if the scan has no conditions that hold for all its lookups. */
function planLookupFilter(scan: FilteredScan): ScanFilters['ofLookups'] | undefined {
  const isUncorrelated = (condition: Scalar): boolean =>
    [...columnsIn(condition)].every((id) => scan.env.slotOf(id) !== undefined);
  // TABLESAMPLE adds conditions to the guard, which may use the columns of an outer query.
  if (!scan.guard.every(isUncorrelated)) return undefined;
  const conditions = scan.conditions.some(isVolatile) ? [] : scan.conditions.filter(isUncorrelated);
  const isWhole = conditions.length === scan.conditions.length;
  const exposure = isWhole && scan.restriction !== undefined ? scan.exposure : undefined;
  if (conditions.length === 0 && (scan.restriction?.policyRole ?? exposure) === undefined)
    return undefined;
  const { ofRows } = planScanFilters({ ...scan, conditions, exposure, cutoff: undefined });
  return (frame) => ofRows(frame.joinValues ? { ...frame, joinValues: undefined } : frame);
}

/** Returns the filter for the parameters of a frame, or undefined if it would match every row. */
export type ParameterizedFilter = (frame: ScalarFrame) => ReadFilter | undefined;

/** Plans the filter of a scan that is not part of a query plan. Its conditions must not fail. */
export function planParameterizedFilter(scan: FilteredScan): ParameterizedFilter {
  const template = templateOf(scan, false, NO_JOINS);
  if (template.isEmpty) return () => undefined;
  return (frame) => new ScanFilter(template, parametersOf(template, frame));
}

/**
 * Encodes a filter that also computes `operands` for each row. `places` lists those that a leader can evaluate. Returns
 * undefined if the filter is too large.
 */
export function encodeOperandFilter(
  scan: FilteredScan,
  operands: readonly Scalar[],
  frame: ScalarFrame,
): { readonly bytes: Uint8Array; readonly places: readonly number[] } | undefined {
  const builder = new ShapeBuilder(scan, false);
  for (const condition of scan.conditions) builder.addCondition(condition);
  const places = operands.flatMap((operand, place) => (builder.addOperand(operand) ? place : []));
  const template = builder.finish();
  const bytes = encodeFilter(template.shape, parametersOf(template, frame), NO_ROW);
  return bytes && { bytes, places };
}

function parametersOf({ parameters }: Template, frame: ScalarFrame): Row {
  return parameters.map((each) => each(NO_ROW, frame));
}

/** A parameter that holds the values of one operand of a join. `join` is a position in `Frame.joinValues`. */
interface JoinedParameter {
  readonly index: number;
  readonly join: number;
  readonly operand: number;
}

interface Template {
  readonly shape: string;
  readonly parameters: readonly Compiled[];
  readonly joined: readonly JoinedParameter[];
  readonly sortKeyCount: number;
  /** True if there are neither conditions nor sort keys. */
  readonly isEmpty: boolean;
  readonly hasAllConditions: boolean;
  readonly policy: ReservedRows['policy'];
}

class ScanFilter implements ReadFilter {
  readonly #template: Template;
  readonly #parameters: Row;
  readonly #cutoff: Cutoff | undefined;
  readonly #joins: readonly JoinValues[];
  #reserved: { readonly rows: ReservedRows | undefined } | undefined;
  #encoded: { readonly last: Row | undefined; readonly bytes: Buffer | undefined } | undefined;

  constructor(template: Template, parameters: Row, cutoff?: Cutoff, joins = NO_JOINS) {
    this.#template = template;
    this.#parameters = parameters;
    this.#cutoff = cutoff;
    this.#joins = joins;
  }

  get rejectsRows(): boolean {
    return !this.#template.isEmpty;
  }

  valueBytes(): number {
    return rowBytes(this.#parameters);
  }

  forReservation(): ReservedRows | undefined {
    if (this.#reserved === undefined) {
      const bytes = this.#encodeWith(NO_ROW);
      this.#reserved = {
        rows: bytes && {
          id: bytes.toString('latin1'),
          bytes,
          policy: this.#template.policy,
          mayGrow: this.#template.joined.length > 0,
        },
      };
    }
    return this.#reserved.rows;
  }

  encode(): Uint8Array | undefined {
    const last = this.#cutoff?.last;
    if (this.#encoded === undefined || this.#encoded.last !== last) {
      const { joined, sortKeyCount } = this.#template;
      for (const { join } of joined) must(this.#joins[join]).seal();
      this.#encoded = { last, bytes: this.#encodeWith(last?.slice(0, sortKeyCount) ?? NO_ROW) };
    }
    return this.#encoded.bytes;
  }

  #encodeWith(cutoff: Row): Buffer | undefined {
    const { shape, joined } = this.#template;
    const parameters = [...this.#parameters];
    for (const { index, join, operand } of joined) {
      parameters[index] = must(this.#joins[join]).arrayOf(operand);
    }
    return encodeFilter(shape, parameters, cutoff);
  }
}

function templateOf(
  scan: FilteredScan,
  allowsStable: boolean,
  joins: readonly JoinValues[],
): Template {
  const builder = new ShapeBuilder(scan, allowsStable);
  // A volatile condition may have an effect for rows that the other conditions reject. Other routines may too, but they
  // run above the scan, and see only the rows that pass the conditions of the filter.
  if ([...scan.guard, ...scan.conditions].some(isVolatile)) return builder.finish();
  // Without all of the row security conditions, a conflict would reveal whether a hidden row satisfies the others.
  if (!builder.addGuard()) return builder.finish();
  const added = scan.conditions.filter((condition) => builder.addCondition(condition));
  for (const [join, { narrowing }] of joins.entries()) builder.addJoin(join, narrowing);
  // A row that sorts after the cutoff by the leading keys also does so by all keys.
  for (const key of scan.cutoff?.keys ?? []) if (!builder.addSortKey(key)) break;
  return builder.finish(added.length === scan.conditions.length);
}

class ShapeBuilder {
  readonly #scan: FilteredScan;
  readonly #allowsStable: boolean;
  readonly #conditions: Scalar[] = [];
  readonly #order: SortKeyRel[] = [];
  readonly #operands: Scalar[] = [];
  readonly #parameters: Compiled[] = [];
  readonly #joined: JoinedParameter[] = [];
  #slots = new Set<number>();
  #termsLeft = TERMS_MAX.value;
  #hasWholeGuard = false;

  constructor(scan: FilteredScan, allowsStable: boolean) {
    this.#scan = scan;
    this.#allowsStable = allowsStable;
  }

  /** Returns whether all row security conditions were added. */
  addGuard(): boolean {
    const { guard, restriction } = this.#scan;
    if (restriction?.isGuardPartial === true) return false;
    return (this.#hasWholeGuard = guard.every((condition) => this.addCondition(condition)));
  }

  addCondition(condition: Scalar): boolean {
    const portable = this.#portable(condition);
    if (portable !== undefined) this.#conditions.push(portable);
    return portable !== undefined;
  }

  addOperand(operand: Scalar): boolean {
    const portable = this.#portable(operand);
    if (portable !== undefined) this.#operands.push(portable);
    return portable !== undefined;
  }

  addJoin(join: number, { conditions }: Narrowing): void {
    const { id, env } = this.#scan;
    for (const { scan, condition } of conditions) {
      if (scan !== id) continue;
      if ([...columnsIn(condition)].some((column) => env.slotOf(column) === undefined)) continue;
      const known = this.#joined.length;
      const portable = this.#portable(condition, join);
      if (portable === undefined) continue;
      // The arrays are NULL if the join had too many values.
      const unknown = this.#joined.slice(known, known + 1).map(({ index }): Scalar => {
        const operand: Scalar = { kind: 'parameter', type: TEXT_ARRAY, index };
        return { kind: 'is null', type: BOOL, operand, negated: false };
      });
      this.#conditions.push(or([...unknown, portable]));
    }
  }

  addSortKey({ expr, isDescending, isNullsFirst }: SortKeyRel): boolean {
    const portable = this.#portable(expr);
    if (portable !== undefined) this.#order.push({ expr: portable, isDescending, isNullsFirst });
    return portable !== undefined;
  }

  finish(hasAllConditions = false): Template {
    const { table, ordinals, guard, restriction } = this.#scan;
    const role = this.#hasWholeGuard ? restriction?.policyRole : undefined;
    const { prefix, primaryOrdinals } = codecOf(table);
    const isCount =
      (this.#order.length === 0 && this.#slots.size === ordinals.length) ||
      ordinals.every((ordinal) => primaryOrdinals.includes(ordinal));
    const shape: FilterShape = {
      prefix,
      ...(isCount && ordinals.length < table.columns.length && { isCount }),
      used: ordinals.map((ordinal) => must(table.columns[ordinal]).id).sort((a, b) => a - b),
      ...this.#storedColumns(this.#slots, this.#parameters),
      conditions: this.#conditions,
      order: this.#order,
      ...(this.#operands.length > 0 && { operands: this.#operands }),
      ...(this.#order.length === this.#scan.cutoff?.sort.keysToTie && { excludesTies: true }),
    };
    return {
      shape: shapeText(shape),
      parameters: this.#parameters,
      joined: this.#joined,
      sortKeyCount: this.#order.length,
      isEmpty: this.#conditions.length + this.#order.length === 0,
      hasAllConditions,
      policy: role === undefined ? undefined : { role, isImpliedByKeys: guard.length === 0 },
    };
  }

  /** Translates an expression for the leader. Returns undefined if the leader cannot or should not evaluate it. */
  #portable(scalar: Scalar, join = -1): Scalar | undefined {
    if (mayWait(scalar) || isVolatile(scalar) || someScalar(scalar, looksUpObjectNames)) {
      return undefined;
    }
    const parts: Scalar[] = [];
    const translated = this.#translated(scalar, parts);
    const terms = termCount(translated, this.#termsLeft);
    if (terms > this.#termsLeft || someScalar(translated, isCostly)) return undefined;
    if (mayOffload(parts) || !(this.#allowsStable || parts.every(isImmutable))) return undefined;
    const slots = columnsIn(translated, new Set(this.#slots));
    // The slot after the table's columns holds the row's key.
    if ([...slots].some((slot) => slot >= this.#scan.ordinals.length)) return undefined;
    const text = attempt(() => shapeText([translated, this.#storedColumns(slots, [])]));
    if (text === undefined) return undefined;
    this.#termsLeft -= terms;
    this.#slots = slots;
    for (const part of parts) {
      const operand = operandOf(part);
      if (operand !== undefined)
        this.#joined.push({ index: this.#parameters.length, join, operand });
      this.#parameters.push(operand === undefined ? this.#scan.env.compile(part) : () => null);
    }
    return translated;
  }

  /** Replaces columns by their slots, and the parts that do not depend on the row by parameters. */
  #translated(scalar: Scalar, parts: Scalar[]): Scalar {
    const { env } = this.#scan;
    const isOfRow = (part: Scalar): boolean =>
      part.kind === 'tested' ||
      (part.kind === 'quantified' && operandOf(part.right) !== undefined) ||
      (part.kind === 'column' && env.slotOf(part.id) !== undefined);
    return rewriteScalar(scalar, (part) => {
      const type = storedType(part.type);
      if (!someScalar(part, isOfRow)) {
        return { kind: 'parameter', type, index: this.#parameters.length + parts.push(part) - 1 };
      }
      if (part.kind === 'in' && part.isLong === true) {
        return this.#translated({ ...part, isLong: false }, parts);
      }
      const isComparison = part.kind === 'binary' || part.kind === 'quantified';
      if (isComparison && part.operator.leftType.name === 'enum') {
        const { impl, builtInImpl } = part.operator;
        if (!isPlainComparison(part.operator) || impl !== builtInImpl) return undefined;
        const operator = resolveBinary(part.operator.symbol, TEXT, TEXT);
        return this.#translated({ ...part, operator }, parts);
      }
      if (part.kind !== 'column') return undefined;
      return { kind: 'column', type, id: must(env.slotOf(part.id)), name: '', position: -1 };
    });
  }

  /** Describes where the columns in `slots` are stored. Their values in older rows are added to `parameters`. */
  #storedColumns(
    slots: ReadonlySet<number>,
    parameters: Compiled[],
  ): Pick<FilterShape, 'keyColumns' | 'valueColumns'> {
    const { table, ordinals } = this.#scan;
    const { primaryOrdinals } = codecOf(table);
    const keySlots = primaryOrdinals.map(() => -1);
    const valueColumns = [...slots].flatMap((slot) => {
      const ordinal = must(ordinals[slot]);
      const { id, type, missing } = must(table.columns[ordinal]);
      const place = primaryOrdinals.indexOf(ordinal);
      if (place >= 0 && keyKeepsValue(type)) {
        keySlots[place] = slot;
        return [];
      }
      const missingAt = missing === null ? undefined : parameters.push(() => missing) - 1;
      return [{ id, type: storedType(type), slot, missingAt }];
    });
    const keyColumns = keyColumnsOf(table, table.primary)
      .slice(0, keySlots.findLastIndex((slot) => slot >= 0) + 1)
      .map((column, i) => ({ ...column, type: storedType(column.type), slot: must(keySlots[i]) }));
    return { keyColumns, valueColumns };
  }
}

/** An enum value is stored as a rank, which compares like text and needs no catalog. */
export function storedType(type: SqlType): SqlType {
  if (type.name === 'array' && type.element?.name === 'enum') return TEXT_ARRAY;
  return type.name === 'enum' ? TEXT : type;
}

function isCostly(part: Scalar): boolean {
  if (part.kind === 'call') return part.body !== undefined || !CHEAP_FUNCTIONS.has(part.fn.name);
  if (part.kind === 'chain') {
    return part.steps.some(({ operator }) => !CHEAP_OPERATORS.has(operator.symbol));
  }
  if (part.kind === 'binary' && SEARCH_OPERATORS.has(part.operator.symbol)) {
    return part.right.kind !== 'parameter' || !SEARCHED_TYPES.has(part.operator.leftType.name);
  }
  return 'operator' in part && !CHEAP_OPERATORS.has(part.operator.symbol);
}
