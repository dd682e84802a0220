/** Generates the README's chart of batching and pipelining, and the caption below it, from one result. */
import path from 'node:path';
import { QuorateError } from '../../base/errors.ts';
import type { RunResult } from '../driver/result.ts';
import { makeDirectory, readText, writeText } from '../result-file.ts';
import { renderImage } from './chart.ts';
import { chartOf } from './report.ts';
import type { Summary } from './summary.ts';
import { environmentsOf } from './summary.ts';
import { rateTable } from './tables.ts';

const GENERATED = /(?<=<!-- The command `quorate bench pipeline --readme` .*-->\n)[^]*?(?=<!--)/;
const CHART_FILE = 'docs/pipeline.svg';

/** Throws unless the file has the comments around the generated text. */
export function checkReadme(readme: string): void {
  if (!GENERATED.test(readText(readme)))
    throw new QuorateError('config', `${readme} lacks the comments around the generated chart`);
}

/** Publishes the result's last latency. Throws if the result is incomplete or a data check has failed. */
export function updateReadme(readme: string, result: RunResult): void {
  checkReadme(readme);
  const { title = '', summaries = [] } = environmentsOf(result).at(-1) ?? {};
  const curves = summaries.filter(({ sweep }) => sweep.layout !== undefined);
  const series = curves.flatMap((summary) => summary.series);
  if (curves.length < 2 || series.some(({ points }) => points.length === 0)) {
    throw new QuorateError('config', '--readme needs the whole sweeps clients and across-ranges');
  }
  if (result.measurements.some(({ violations }) => violations.length > 0))
    throw new QuorateError('bench', `a data check failed, so ${readme} is unchanged`);
  const chart = path.join(path.dirname(readme), CHART_FILE);
  makeDirectory(path.dirname(chart));
  const panels = curves.map((each) => ({ ...chartOf(each), title: each.sweep.layout ?? '' }));
  writeText(chart, renderImage(panels));
  const text = readText(readme).replace(GENERATED, () => captionOf(title, curves));
  writeText(readme, text);
}

function captionOf(title: string, curves: readonly Summary[]): string {
  const findings = curves.map((summary) => {
    const rows = rateTable(summary).slice(1);
    const [both, batching, pipelining] = [-3, -2, -1].map((column) => {
      const gains = rows.map((row) => parseFloat(row.at(column) ?? '')).filter(Number.isFinite);
      return `${Math.min(...gains).toFixed(2)} to ${Math.max(...gains).toFixed(2)}`;
    });
    return `- **${summary.sweep.layout}.** Both together multiply throughput by ${both}.\n  While the other stays on, batching multiplies it by ${batching}, and pipelining by ${pipelining}.`;
  });
  const image = `![Throughput by clients with batching, pipelining, both and neither](${CHART_FILE})`;
  const method = `${title}.\nA transaction upserts one row, or two rows across ranges. The gains depend on the number of clients.`;
  return `\n${image}\n\n${method}\n\n${findings.join('\n')}\n\n`;
}
