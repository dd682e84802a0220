/** Generates the README's chart of batching and pipelining, and the caption below it, from one result. */
import path from 'node:path';
import { QuorateError } from '../../base/errors.ts';
import { describeLatency } from '../driver/latency.ts';
import type { RunResult } from '../driver/result.ts';
import { makeDirectory, readText, writeText } from '../result-file.ts';
import type { Curves } from './curves.ts';
import { curvesOf, requestedLatency } from './curves.ts';
import { mainFindings } from './findings.ts';
import { LEGEND_TOP, panelLeft, renderImage, renderLegendEntry } from './image.ts';
import { SETTINGS } from './sweeps.ts';

const GENERATED = /(?<=<!-- The command `quorate bench pipeline --readme` .*-->\n)[^]*?(?=<!--)/;
const CHART_FILE = 'docs/pipeline.svg';
const LINE_MAX = 120;
const LEGEND_HEIGHT = 34;
const LEGEND_STEP = 150;

/** Throws unless the file has the comments around the generated text. */
export function checkReadme(readme: string): void {
  if (!GENERATED.test(readText(readme)))
    throw new QuorateError('config', `${readme} lacks the comments around the generated chart`);
}

/** Writes the chart and updates the README. Throws if the result is incomplete or a data check has failed. */
export function updateReadme(readme: string, result: RunResult): void {
  checkReadme(readme);
  const curves = curvesOf(result);
  const series = curves.flatMap(({ summary }) => summary.series);
  if (curves.length < 2 || series.some(({ points }) => points.length === 0)) {
    throw new QuorateError('config', '--readme needs the whole sweeps clients and across-ranges');
  }
  if (result.measurements.some(({ violations }) => violations.length > 0))
    throw new QuorateError('bench', `a data check failed, so ${readme} is unchanged`);
  const chart = path.join(path.dirname(readme), CHART_FILE);
  makeDirectory(path.dirname(chart));
  writeText(chart, renderReadmeChart(curves));
  writeText(
    readme,
    readText(readme).replace(GENERATED, () => captionOf(result, curves)),
  );
}

function renderReadmeChart(curves: readonly Curves[]): string {
  const labels = Object.values(SETTINGS).map(({ label }) => label);
  const left = (panelLeft(curves.length) - labels.length * LEGEND_STEP) / 2 + panelLeft(0);
  const legend = labels.map((label, i) =>
    renderLegendEntry(label, i, left + i * LEGEND_STEP, LEGEND_TOP + LEGEND_HEIGHT - 18),
  );
  const panels = curves.map(({ layout, chart }) => ({ title: layout, chart }));
  return renderImage(panels, legend, LEGEND_HEIGHT);
}

function captionOf(result: RunResult, curves: readonly Curves[]): string {
  const { machine, build, measurements } = result;
  const counts = measurements.map(({ clients }) => clients);
  const commit = build.commit?.replace(/^(\w{8})\w*/, '$1') ?? 'unknown';
  const method =
    `Each line shows upserts from ${Math.min(...counts)} to ${Math.max(...counts)} clients under one setting of ` +
    `Raft, with ${describeLatency(requestedLatency(result))}. Across ranges, a transaction writes two rows. ` +
    `Lower and further right is better. All processes ran on ${machine.cpus} cores, at commit ${commit}.`;
  const findings = curves.map(({ layout, summary }) =>
    wrapped(`- **${layout}.** ${mainFindings(summary).join(' ')}`, '  '),
  );
  const image = `![Median latency against throughput with batching, pipelining, both and neither](${CHART_FILE})`;
  return `\n${image}\n\n${wrapped(method, '')}\n\n${findings.join('\n')}\n\n`;
}

function wrapped(text: string, indent: string): string {
  const lines: string[] = [];
  for (const word of text.split(' ')) {
    const line = lines.pop();
    if (line === undefined) lines.push(word);
    else if (line.length + 1 + word.length <= LINE_MAX) lines.push(`${line} ${word}`);
    else lines.push(line, indent + word);
  }
  return lines.join('\n');
}
