/** The import plan maps each file column to a table column and a type. It is decided before anything is written. */
import { quoteIdentifier } from '../../../sql/parser/print/print.ts';
import type { Cell, Row } from './cell.ts';
import { textOf } from './cell.ts';
import type { FoundType } from './columns/column-type.ts';
import { checkUnambiguous, findType } from './columns/column-type.ts';
import type { Converter, Reading } from './columns/column-value.ts';
import { ValueFault, converterTo } from './columns/column-value.ts';
import { ImportError } from './import-error.ts';
import { quoteForMessage } from '../terminal/printable.ts';
import type { Survey, SurveyedColumn } from './survey.ts';
import type { ExistingTable, TableColumn, TableName } from './load/target-table.ts';
import { printTableName } from './load/target-table.ts';
import type { PrecisionLimit } from './columns/precision.ts';
import { intervalNote, precisionLimitOf } from './columns/precision.ts';

export interface PlannedColumn {
  readonly source: SurveyedColumn;
  /** Name of the column in the table. */
  readonly name: string;
  readonly type: string;
  readonly note?: string | undefined;
  readonly convert: Converter;
  readonly precision?: PrecisionLimit | undefined;
}

/** The values of a column that exceed its precision: the first one, and their number. */
export interface PrecisionLoss {
  readonly line: number;
  readonly value: string;
  count: number;
}

export interface ImportPlan {
  readonly table: TableName;
  readonly isNew: boolean;
  readonly columns: readonly PlannedColumn[];
  /** File columns that the table does not have. */
  readonly unknown: readonly string[];
  /** Table columns that the file does not have. */
  readonly missing: readonly string[];
}

/** Names that a new column cannot use, because every table has system columns with these names. */
const SYSTEM_COLUMNS = ['tableoid', 'ctid', 'xmin', 'xmax', 'cmin', 'cmax'];

/**
 * Plans an import into a new table, inferring the column types. The columns in `textColumns` get the type `text`
 * regardless of their values.
 */
export function planNewTable(
  table: TableName,
  survey: Survey,
  textColumns: readonly string[] = [],
): ImportPlan {
  const { columns, hasExplicitStrings, rowCount } = survey;
  if (rowCount === 0) {
    throw new ImportError(
      'the file has no data rows, so the column types of a new table cannot be inferred',
    );
  }
  const unknown = textColumns.find((name) => !columns.some((column) => column.name === name));
  if (unknown !== undefined)
    throw new ImportError(`--text: the file has no column ${quoteForMessage(unknown)}`);
  const taken = new Set([...SYSTEM_COLUMNS, ...columns.map(({ name }) => name)]);
  return {
    table,
    isNew: true,
    columns: columns.map((source) => {
      const { type, note }: FoundType = textColumns.includes(source.name)
        ? { type: 'text' }
        : findType(source.profile, source.name, hasExplicitStrings);
      const convert = converterTo(type, readingOf(source));
      if (!SYSTEM_COLUMNS.includes(source.name))
        return { source, name: source.name, type, note, convert };
      // Name matching ignores underscores, so the renamed column still matches if the file is imported into this table
      // again.
      let name = source.name;
      while (taken.has(name)) name += '_';
      const renamed = `renamed, because ${source.name} is the name of a system column`;
      return {
        source,
        name,
        type,
        note: note === undefined ? renamed : `${note}; ${renamed}`,
        convert,
      };
    }),
    unknown: [],
    missing: [],
  };
}

/**
 * Plans an import into an existing table. If `mayLack` is true, file columns that the table lacks are skipped without
 * the check for misnamed columns.
 */
export function planExisting(
  table: ExistingTable,
  { columns, header }: Survey,
  mayLack: boolean,
): ImportPlan {
  const pairs = header.hasNames
    ? matchNames(table.columns, columns)
    : matchByPosition(table, columns);
  const missing = table.columns.filter((column) => !pairs.has(column));
  const matched = new Set(pairs.values());
  const unknown = columns.filter((column) => !matched.has(column));
  checkColumnMismatch({ table, unknown, missing, mayLack });
  return {
    table,
    isNew: false,
    columns: [...pairs].map(([{ name, type, baseType }, source]) => {
      if (!/^(?:text|citext|character)/.test(type)) checkUnambiguous(source.profile, source.name);
      return {
        source,
        name,
        type,
        convert: converterTo(type, readingOf(source)),
        note: intervalNote(baseType),
        precision: precisionLimitOf(baseType),
      };
    }),
    unknown: unknown.map(({ name }) => name),
    missing: missing.map(({ name }) => name),
  };
}

export function createStatement({ table, columns }: ImportPlan): string {
  const list = columns.map(({ name, type }) => `${quoteIdentifier(name)} ${type}`);
  return `CREATE TABLE ${printTableName(table)} (${list.join(', ')})`;
}

/** Converts a row's cells to SQL text values, in the order of the plan's columns. */
export function convertRow({ columns }: ImportPlan, { line, cells }: Row): (string | null)[] {
  return columns.map(({ source, convert }) => {
    const cell: Cell = cells[source.index];
    try {
      return convert(cell);
    } catch (error) {
      if (!(error instanceof ValueFault)) throw error;
      throw new ImportError(error.message, { line, column: source.name, value: textOf(cell) });
    }
  });
}

function readingOf({ profile }: SurveyedColumn): Reading {
  return { decimal: profile.numbers.way, dates: profile.moments.way };
}

type Pairs = ReadonlyMap<TableColumn, SurveyedColumn>;

/**
 * Pairs table columns with file columns: first by exact name, then ignoring case, accents and punctuation, so that
 * `Unit Price` matches `unit_price`. Throws if two file columns match the same table column.
 */
function matchNames(wanted: readonly TableColumn[], columns: readonly SurveyedColumn[]): Pairs {
  const pairs = new Map<TableColumn, SurveyedColumn>();
  for (const each of [(name: string) => name, plain]) {
    const free = columns.filter((column) => ![...pairs.values()].includes(column));
    for (const column of wanted) {
      if (pairs.has(column)) continue;
      const alike = free.filter(({ name }) => each(name) === each(column.name));
      if (alike.length > 1) {
        const names = alike.map(({ name }) => quoteForMessage(name)).join(' and ');
        throw new ImportError(
          `the file's columns ${names} match the same table column ${quoteForMessage(column.name)}; rename one in the header`,
        );
      }
      const [found] = alike;
      if (found !== undefined) pairs.set(column, found);
    }
  }
  return pairs;
}

function plain(name: string): string {
  const letters = name.normalize('NFKD').replace(/[^\p{L}\p{N}]/gu, '');
  return letters === '' ? name : letters.toLowerCase();
}

function matchByPosition(table: ExistingTable, columns: readonly SurveyedColumn[]): Pairs {
  if (columns.length !== table.columns.length) {
    throw new ImportError(
      `the file has ${columns.length} columns and no header, but ${printTableName(table)} has ` +
        `${table.columns.length} columns; add a header that names the columns`,
    );
  }
  return new Map(
    table.columns.flatMap((column, i) => {
      const source = columns[i];
      return source === undefined ? [] : [[column, source]];
    }),
  );
}

interface ColumnMismatch {
  readonly table: ExistingTable;
  readonly unknown: readonly SurveyedColumn[];
  readonly missing: readonly TableColumn[];
  readonly mayLack: boolean;
}

/**
 * Throws if the file lacks a required column. Also throws if the file has extra columns and lacks one without a
 * default, because the two may be the same column under different names.
 */
function checkColumnMismatch({ table, unknown, missing, mayLack }: ColumnMismatch): void {
  const list = (columns: readonly { name: string }[]): string =>
    columns.map(({ name }) => quoteForMessage(name)).join(', ');
  const required = missing.filter(({ isOptional }) => !isOptional);
  const name = printTableName(table);
  const also = unknown.length === 0 ? '' : `, and ${name} has no column ${list(unknown)}`;
  if (required.length > 0) {
    throw new ImportError(
      `the file has no column ${list(required)}, which ${name} requires${also}`,
    );
  }
  const empty = missing.filter(({ hasDefault }) => !hasDefault);
  if (unknown.length === 0 || empty.length === 0 || mayLack) return;
  throw new ImportError(
    `the file has no column ${list(empty)}${also}; if these are the same column, rename it in the header; ` +
      'otherwise use --skip-unknown to skip the columns that the table does not have',
  );
}
