/** Formats the report that shows the user how the file was interpreted. It is printed before anything is written. */
import path from 'node:path';
import type { RowSource } from './cell.ts';
import { signNote, timeNote } from './columns/column-type.ts';
import type { ImportPlan, PlannedColumn, PrecisionLoss } from './import-plan.ts';
import { printable, quoteForMessage } from '../terminal/printable.ts';
import type { Survey } from './survey.ts';
import { printTableName } from './load/target-table.ts';

const SKIPPED_SHOWN_MAX = 10;

/** Describes the file's encoding or sheet, its header line, the skipped rows and any warnings. */
export function describeFile(file: string, source: RowSource, survey: Survey): string {
  const { header, skipped, warnings } = survey;
  const names = header.namesLine === 0 ? '' : `, header in line ${header.namesLine}`;
  const more = skipped.length - SKIPPED_SHOWN_MAX;
  return [
    `${printable(path.basename(file))}: ${source.description}${names}`,
    ...skipped
      .slice(0, SKIPPED_SHOWN_MAX)
      .map(({ line, why, text }) => `  line ${line} is skipped (${why}): ${quoteForMessage(text)}`),
    ...(more > 0 ? [`  and ${more} more`] : []),
    ...warnings.map(({ what, line, count }) => {
      const others = count > 1 ? ` (and ${countOf(count - 1, 'more row')})` : '';
      return `  warning: line ${line} is imported, but ${what}${others}`;
    }),
    '',
  ].join('\n');
}

export function describePlan(plan: ImportPlan, { rowCount }: Survey): string {
  const table = printable(printTableName(plan.table));
  return [
    `${countOf(rowCount, 'row')} into the ${plan.isNew ? 'new ' : ''}table ${table}:`,
    ...describeColumns(plan.columns),
    ...listOf('skipped columns that are not in the table', plan.unknown),
    ...listOf('table columns that are not in the file', plan.missing),
    '',
  ].join('\n');
}

export function describeLoss(
  { name, precision }: PlannedColumn,
  { line, value, count }: PrecisionLoss,
): string {
  const others = count > 1 ? ` (and ${countOf(count - 1, 'more value')})` : '';
  return `  warning: line ${line}, column ${quoteForMessage(name)}: ${quoteForMessage(value)} is ${precision?.effect}${others}\n`;
}

export function countOf(count: number, thing: string): string {
  return `${count} ${thing}${count === 1 ? '' : 's'}`;
}

function describeColumns(columns: readonly PlannedColumn[]): readonly string[] {
  const cells = columns.map((column) => [
    printable(column.name),
    column.type,
    column.source.profile.example === undefined
      ? ''
      : quoteForMessage(column.source.profile.example),
    notesOn(column),
  ]);
  const widths = [0, 1, 2].map((i) => Math.max(...cells.map((row) => row[i]?.length ?? 0)));
  return cells.map((row) =>
    `  ${row.map((cell, i) => cell.padEnd(widths[i] ?? 0)).join('  ')}`.trimEnd(),
  );
}

function notesOn({ note, type, source }: PlannedColumn): string {
  const { missingCount, missingWords } = source.profile;
  const words = [...missingWords].map(quoteForMessage).join(', ');
  const empty =
    missingCount > 0 && type !== 'text' ? `${missingCount} × ${words} read as NULL` : undefined;
  return [note, signNote(source.profile, type), timeNote(source.profile, type), empty]
    .filter((each) => each !== undefined)
    .join('; ');
}

function listOf(what: string, names: readonly string[]): readonly string[] {
  return names.length === 0 ? [] : [`  ${what}: ${names.map(quoteForMessage).join(', ')}`];
}
