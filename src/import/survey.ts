/** The first time through a file: which rows and columns it has, and what is in them. */
import type { RowSource } from './cell.ts';
import type { Notation } from './column-profile.ts';
import { ColumnProfile } from './column-profile.ts';
import type { Column, Header, SkippedRow } from './header.ts';
import type { RowWarning } from './row-warnings.ts';
import { RowWarnings } from './row-warnings.ts';
import type { TableOptions } from './table-rows.ts';
import { TableRows, readHeader } from './table-rows.ts';

export interface SurveyedColumn extends Column {
  readonly profile: ColumnProfile;
}

export interface Survey {
  readonly header: Header;
  /** Without those that have neither a name nor a value. */
  readonly columns: readonly SurveyedColumn[];
  /** See `RowSource`. */
  readonly tellsTexts: boolean;
  readonly rows: TableRows;
  readonly rowCount: number;
  readonly skipped: readonly SkippedRow[];
  readonly warnings: readonly RowWarning[];
}

/** `onRows` hears how many rows there have been. */
export async function surveyFile(
  source: RowSource,
  options: TableOptions & Notation,
  onRows: (count: number) => void,
): Promise<Survey> {
  const header = await readHeader(source, options);
  const survey = await surveyRows(source, header, { options, onRows });
  const units = options.areAllRows === true ? undefined : unitsIn(survey);
  if (units === undefined) return survey;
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
    profile: new ColumnProfile(options, source.separator),
  }));
  const namedCount = columns.findLastIndex(({ isNamed }) => isNamed) + 1;
  const warnings = new RowWarnings(namedCount || columns.length, source.separator !== undefined);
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
    tellsTexts: source.tellsTexts ?? false,
    rows,
    rowCount,
    skipped: [...header.skipped, ...rows.below],
    warnings: source.names === undefined ? warnings.finish() : [],
  };
}

/** `kg` and `€` below the names: texts of the first row where all others have numbers, and nothing beside them. */
function unitsIn({ columns, header }: Survey): SkippedRow | undefined {
  const line = Math.min(...columns.map(({ profile }) => profile.firstLine ?? Infinity));
  // A dash says that a column has none.
  const first = columns.filter(
    ({ profile }) => profile.firstLine === line && !profile.isFirstMissing,
  );
  const isUnit = ({ profile: { numbers } }: SurveyedColumn): boolean =>
    numbers.firstMiss?.line === line && numbers.missCount === 1 && numbers.hitCount > 1;
  if (header.line === 0 || first.length === 0 || !first.every(isUnit)) return undefined;
  const text = first.map(({ profile }) => profile.example).join(' ');
  return { line, why: 'units', text };
}
