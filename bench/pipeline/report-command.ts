/** `quorate bench report FILE.json` regenerates the HTML report of `quorate bench pipeline` from its JSON result. */
import process from 'node:process';
import { readResult, writeText } from '../result-file.ts';
import { updateReadme } from './readme-chart.ts';
import { renderReport } from './report.ts';

export function runReportCommand(
  file: string,
  flags: { readonly out: string | undefined; readonly readme: string | undefined },
): number {
  const out = flags.out ?? `${file.replace(/\.json$/, '')}.html`;
  const result = readResult(file);
  writeText(out, renderReport(result));
  if (flags.readme !== undefined) updateReadme(flags.readme, result);
  process.stdout.write(`${out}\n`);
  return 0;
}
