/**
 * Runs an import from start to finish, in up to three main passes over the file. The first infers the columns and their
 * types. The second, only for an existing table, checks that every value converts to its column's type. The last writes
 * the rows.
 *
 * The rows never have to fit in memory, and most errors are found before the first row is written.
 */
import path from 'node:path';
import type { WireClient } from '../client/wire-client.ts';
import type { Notation } from './columns/column-profile.ts';
import { Database } from './load/database.ts';
import type { ImportPlan, PlannedColumn, PrecisionLoss } from './import-plan.ts';
import { convertRow, createStatement, planExisting, planNewTable } from './import-plan.ts';
import { fitName } from './layout/header.ts';
import { ImportError } from './import-error.ts';
import { ImportRecord } from './load/import-record.ts';
import { countOf, describeFile, describeLoss, describePlan } from './import-report.ts';
import type { SourceOptions } from './sources/open-source.ts';
import { openSource } from './sources/open-source.ts';
import { printable } from '../terminal/printable.ts';
import type { ProgressLine } from '../terminal/progress-line.ts';
import type { Survey } from './survey.ts';
import { surveyFile } from './survey.ts';
import type { TableOptions } from './layout/table-rows.ts';
import type { TableName } from './load/target-table.ts';
import { completeName, findTable, parseTableName, printTableName } from './load/target-table.ts';
import { writeRows } from './load/write-rows.ts';
import { textOf } from './cell.ts';

export interface ImportOptions extends SourceOptions, TableOptions, Notation {
  /** Target table. Defaults to the file's name without its extension. */
  readonly into?: string | undefined;
  /** Columns of a new table that get the type `text` regardless of their values. */
  readonly textColumns?: readonly string[] | undefined;
  readonly isDryRun: boolean;
  /**
   * Set by `--skip-unknown`: skip file columns that the table lacks, even if the table also has columns that the file
   * lacks.
   */
  readonly skipsUnknown: boolean;
  /** Set by `--restart`: start from the first row instead of resuming an interrupted import of the file. */
  readonly restarts: boolean;
}

export interface ImportEnvironment {
  readonly connect: () => Promise<WireClient>;
  readonly print: (text: string) => void;
  readonly progress: ProgressLine;
}

export async function importFile(
  file: string,
  options: ImportOptions,
  { connect, print, progress }: ImportEnvironment,
): Promise<void> {
  const client = await connect();
  const database = new Database(client, connect, ({ message }) =>
    progress.print(`The connection was lost (${printable(message)}). Reconnecting.`),
  );
  try {
    const source = await openSource(file, options);
    const survey = await surveyFile(source, options, (count) => progress.show('reading', count));
    progress.clear();
    print(describeFile(file, source, survey));
    const wanted =
      options.into === undefined ? { name: nameOf(file) } : parseTableName(options.into);
    const plan = await database.run((own) => planFor(own, wanted, { survey, options }));
    const losses = plan.isNew ? [] : await checkValues(plan, survey, progress);
    progress.clear();
    print(describePlan(plan, survey));
    for (const [column, loss] of losses) print(describeLoss(column, loss));
    if (!options.isDryRun) await write(file, { database, plan, survey, options, print, progress });
  } finally {
    progress.clear();
    database.close();
  }
}

async function planFor(
  client: WireClient,
  wanted: TableName,
  { survey, options }: { readonly survey: Survey; readonly options: ImportOptions },
): Promise<ImportPlan> {
  const table = await findTable(client, wanted);
  return table === undefined
    ? planNewTable(await completeName(client, wanted), survey, options.textColumns)
    : planExisting(table, survey, options.skipsUnknown);
}

function nameOf(file: string): string {
  return fitName(path.parse(file).name);
}

/** Converts every row without writing it. Throws at the first invalid value, and returns the losses of precision. */
async function checkValues(
  plan: ImportPlan,
  survey: Survey,
  progress: ProgressLine,
): Promise<ReadonlyMap<PlannedColumn, PrecisionLoss>> {
  const losses = new Map<PlannedColumn, PrecisionLoss>();
  let count = 0;
  for await (const rows of survey.rows.read()) {
    for (const row of rows) {
      for (const [i, value] of convertRow(plan, row).entries()) {
        const column = plan.columns[i];
        if (value === null || column?.precision?.changes(value) !== true) continue;
        const loss = losses.get(column) ?? {
          line: row.line,
          value: textOf(row.cells[column.source.index]),
          count: 0,
        };
        loss.count++;
        losses.set(column, loss);
      }
    }
    count += rows.length;
    progress.show('checking', count, survey.rowCount);
  }
  return losses;
}

interface WriteContext extends Omit<ImportEnvironment, 'connect'> {
  readonly database: Database;
  readonly plan: ImportPlan;
  readonly survey: Survey;
  readonly options: ImportOptions;
}

async function write(file: string, writing: WriteContext): Promise<void> {
  const { database, plan, survey, options, print, progress } = writing;
  const record = new ImportRecord(plan.table, path.basename(file));
  const before = await database.run(async (client) => {
    const known = await record.read(client);
    const isCreated = !plan.isNew || (await findTable(client, plan.table)) !== undefined;
    if (known !== undefined && isCreated && !options.restarts) return known;
    await record.begin(client, isCreated ? [] : [createStatement(plan)]);
    return { rowCount: 0, digest: '' };
  });
  if (before.rowCount > 0) {
    print(`Resuming an interrupted import after ${countOf(before.rowCount, 'row')}.\n`);
  }
  let writtenCount = before.rowCount;
  try {
    await writeRows(database, {
      plan,
      record,
      before,
      rows: survey.rows.read(),
      onWritten: (count) => {
        writtenCount = count;
        progress.show('writing', count, survey.rowCount);
      },
    });
  } catch (error) {
    progress.clear();
    if (writtenCount > 0) {
      print(
        `The import stopped after writing ${countOf(writtenCount, 'row')}. Run the same command again to resume.\n`,
      );
    } else if (error instanceof ImportError) {
      await database.run((client) => record.forget(client));
    }
    throw error;
  }
  progress.clear();
  print(`Done: ${countOf(survey.rowCount, 'row')} in ${printable(printTableName(plan.table))}.\n`);
  // Delete the progress record only after reporting success. If the import dies before the report, running it again
  // finds that all rows are written and inserts no duplicates.
  await database.run((client) => record.forget(client));
}
