/**
 * `npm run bench -- results` measures the published rows, saves the raw results, and generates the results page and the
 * README's table from them. The exit code is 1 if any part of the run failed. The other parts are still published.
 */
import fs from 'node:fs';
import path from 'node:path';
import process from 'node:process';
import { QuorateError } from '../../base/errors.ts';
import { packageRoot } from '../../src/app/host/package.ts';
import type { ResultsFlags } from '../flags/target-flags.ts';
import {
  makeDirectory,
  readTargetsResult,
  readText,
  writeResult,
  writeText,
} from '../result-file.ts';
import { runAndReport } from '../targets/run-and-report.ts';
import { problemsOf, renderPage, renderSummary } from './page.ts';
import { resultGroups } from './rows.ts';

const GENERATED = /(?<=<!-- The command `npm run bench -- results` generates .*-->\n)[^]*?(?=<!--)/;

export async function runResultsCommand(
  flags: ResultsFlags,
  args: readonly string[],
): Promise<number> {
  const root = flags.out ?? packageRoot();
  const [readme, raw] = [path.join(root, 'README.md'), path.join(root, 'bench/results.json')];
  if (!GENERATED.test(readText(readme)))
    throw new QuorateError('config', `${readme} lacks the comments around the generated table`);
  if (!flags.render) {
    makeDirectory(path.dirname(raw));
    const saved = flags.update ? readTargetsResult(raw) : undefined;
    // An interrupted update must leave the saved results intact.
    const out = saved === undefined ? raw : `${raw}.update`;
    await runAndReport(resultGroups(flags), { ...flags, out }, ['bench', 'results', ...args]);
    if (saved !== undefined) {
      writeResult(raw, { ...saved, updates: [...(saved.updates ?? []), readTargetsResult(out)] });
      fs.rmSync(out);
    }
  }
  const run = readTargetsResult(raw);
  const page = path.join(root, 'bench/results.md');
  writeText(page, renderPage(run));
  writeText(
    readme,
    readText(readme).replace(GENERATED, () => renderSummary(run)),
  );
  const problems = problemsOf(run).map((problem) => `FAILED: ${problem}\n`);
  process.stdout.write(`wrote ${page} and ${readme}\n${problems.join('')}`);
  return problems.length === 0 ? 0 : 1;
}
