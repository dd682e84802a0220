/**
 * Writes small sample files for `quorate import`, and analyzes them without a database: inferred types, rows and
 * skipped lines.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import type { Notation } from '../../src/app/import/columns/column-profile.ts';
import type { SourceOptions } from '../../src/app/import/sources/open-source.ts';
import { openSource } from '../../src/app/import/sources/open-source.ts';
import { convertRow, planNewTable } from '../../src/app/import/import-plan.ts';
import { describePlan } from '../../src/app/import/import-report.ts';
import { surveyFile } from '../../src/app/import/survey.ts';
import type { TableOptions } from '../../src/app/import/layout/table-rows.ts';

const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-import-'));
process.once('exit', () => fs.rmSync(dir, { recursive: true, force: true }));

export function sampleFile(name: string, content: string | Uint8Array): string {
  const file = path.join(dir, name);
  fs.writeFileSync(file, content);
  return file;
}

export interface SampleAnalysis {
  /** Each column, as `name type`. */
  readonly columns: readonly string[];
  readonly rows: readonly (readonly (string | null)[])[];
  readonly skipped: readonly string[];
  readonly warnings: readonly string[];
  readonly notes: readonly string[];
  /** What the command prints about the columns. */
  readonly report: string;
}

export async function analyzeSample(
  file: string,
  options: SourceOptions & TableOptions & Notation & { textColumns?: string[] } = {},
): Promise<SampleAnalysis> {
  const survey = await surveyFile(await openSource(file, options), options, () => undefined);
  const plan = planNewTable({ name: 'samples' }, survey, options.textColumns);
  const rows: (string | null)[][] = [];
  for await (const some of survey.rows.read()) {
    rows.push(...some.map((row) => convertRow(plan, row)));
  }
  return {
    columns: plan.columns.map(({ name, type }) => `${name} ${type}`),
    rows,
    report: describePlan(plan, survey),
    skipped: survey.skipped.map(({ line, why }) => `${line} ${why}`),
    warnings: survey.warnings.map(({ line, what }) => `${line} ${what}`),
    notes: plan.columns.flatMap(({ name, note }) =>
      note === undefined ? [] : [`${name}: ${note}`],
    ),
  };
}
