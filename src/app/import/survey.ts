/** The first pass over a file: finds its header, columns and rows, and profiles the values of each column. */
import type { Column, Header, RowSource, SkippedRow } from './cell.ts';
import type { Notation } from './columns/column-profile.ts';
import { ColumnProfile } from './columns/column-profile.ts';
import type { RowWarning } from './layout/row-warnings.ts';
import { RowWarnings } from './layout/row-warnings.ts';
import type { TableOptions } from './layout/table-rows.ts';
import { TableRows, readHeader } from './layout/table-rows.ts';

/** Matches approximate values such as `<0.5` and `about 12`. They are neither numbers nor units. */
const ESTIMATE = /^(?:[<>~≈≤≥]=?|about|approx\.?|ca\.?) ?-?\d/i;

export interface SurveyedColumn extends Column {
  readonly profile: ColumnProfile;
}

export interface Survey {
  readonly header: Header;
  /** The file's columns, except those that have neither a name nor any value. */
  readonly columns: readonly SurveyedColumn[];
  /** True if the format reliably distinguishes strings from numbers, as JSON does. */
  readonly hasExplicitStrings: boolean;
  readonly rows: TableRows;
  readonly rowCount: number;
  readonly skipped: readonly SkippedRow[];
  readonly warnings: readonly RowWarning[];
}

/** Surveys the file, and calls `onRows` after each batch with the number of rows read so far. */
export async function surveyFile(
  source: RowSource,
  options: TableOptions & Notation,
  onRows: (count: number) => void,
): Promise<Survey> {
  const header = await readHeader(source, options);
  const survey = await surveyRows(source, header, { options, onRows });
  if (source.hasOnlyData === true) return survey;
  const units = options.areAllRows === true ? undefined : unitsIn(survey);
  if (units === undefined)
    return { ...survey, warnings: [...secondHeaderIn(survey), ...survey.warnings] };
  const skipped = [...header.skipped, units];
  return surveyRows(source, { ...header, line: units.line, skipped }, { options, onRows });
}

interface Reading {
  readonly options: TableOptions & Notation;
  readonly onRows: (count: number) => void;
}

async function surveyRows(
  source: RowSource,
  header: Header,
  { options, onRows }: Reading,
): Promise<Survey> {
  const rows = new TableRows(source, header, options);
  const columns = header.columns.map((column) => ({
    ...column,
    profile: new ColumnProfile(column.name, options, source.separator),
  }));
  const namedCount = columns.findLastIndex(({ isNamed }) => isNamed) + 1;
  const warnings = new RowWarnings(namedCount || columns.length, source);
  let rowCount = 0;
  for await (const some of rows.read()) {
    for (const row of some) {
      for (const { index, profile } of columns) profile.add(row.cells[index], row.line);
      warnings.add(row);
    }
    rowCount += some.length;
    onRows(rowCount);
  }
  const used = columns.filter(({ isNamed, profile }) => isNamed || profile.filledCount > 0);
  return {
    header,
    columns: used,
    hasExplicitStrings: source.hasExplicitStrings ?? false,
    rows,
    rowCount,
    skipped: [...header.skipped, ...rows.below],
    warnings: source.names === undefined ? warnings.finish() : [],
  };
}

/**
 * Detects a row of units, such as `kg` and `€`, below the header. Each of its values must be the only text in a column
 * of numbers.
 */
function unitsIn({ columns, header }: Survey): SkippedRow | undefined {
  const line = firstLineOf(columns);
  const filled = columns.filter(({ profile }) => profile.firstLine === line);
  if (header.line === 0 || filled.length === 0) return undefined;
  // A dash means that a column has no unit.
  const units = filled.filter(({ profile }) => !profile.isFirstMissing);
  if (units.length === 0) {
    const isDash = ({ profile }: SurveyedColumn): boolean =>
      profile.numbers.hitCount > 1 && [...profile.missingWords][0] === '-';
    const isDashes = filled.length < columns.length && filled.every(isDash);
    return isDashes ? { line, why: 'units', text: '-' } : undefined;
  }
  const texts = units.map(({ profile }) => profile.example ?? '');
  const isUnits =
    units.every((column) => hasTextAboveNumbers(column, line)) &&
    !texts.some((text) => ESTIMATE.test(text));
  return isUnits ? { line, why: 'units', text: texts.join(' ') } : undefined;
}

/**
 * Returns a warning if the first data row has a word above each numeric column, as the second line of a header would.
 */
function secondHeaderIn({ columns, header }: Survey): RowWarning[] {
  const line = firstLineOf(columns);
  const numeric = columns.filter(
    ({ profile }) => profile.numbers.hitCount * 2 > profile.valueCount,
  );
  const isNamed = (column: SurveyedColumn): boolean =>
    hasTextAboveNumbers(column, line) && !ESTIMATE.test(column.profile.example ?? '');
  if (header.namesLine === 0 || numeric.length === 0 || !numeric.every(isNamed)) return [];
  return [
    { what: 'may be the header (if so, use --header with this line number)', line, count: 1 },
  ];
}

function firstLineOf(columns: readonly SurveyedColumn[]): number {
  return Math.min(...columns.map(({ profile }) => profile.firstLine ?? Infinity));
}

/** Checks whether the value in `line` is the only one in its column that is not a number. */
function hasTextAboveNumbers({ profile: { numbers } }: SurveyedColumn, line: number): boolean {
  return numbers.firstMiss?.line === line && numbers.missCount === 1 && numbers.hitCount > 1;
}
