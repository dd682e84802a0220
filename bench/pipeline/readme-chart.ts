/** Generates the README's chart of batching and pipelining, and the caption below it, from one result. */
import path from 'node:path';
import { QuorateError } from '../../base/errors.ts';
import { describeLatency } from '../driver/latency.ts';
import type { RunResult } from '../driver/result.ts';
import { makeDirectory, readText, writeText } from '../result-file.ts';
import { HEIGHT, WIDTH, renderMarker } from './chart.ts';
import type { Curves } from './curves.ts';
import { curvesOf, requestedLatency } from './curves.ts';
import { mainFindings } from './findings.ts';
import { html } from './html.ts';
import { CHART_STYLE } from './style.ts';
import { SETTINGS } from './sweeps.ts';

const GENERATED = /(?<=<!-- The command `quorate bench pipeline --readme` .*-->\n)[^]*?(?=<!--)/;
const CHART_FILE = 'docs/pipeline.svg';
const LINE_MAX = 120;
const MARGIN = 12;
const TITLE_HEIGHT = 30;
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
  writeText(chart, renderImage(curves));
  writeText(
    readme,
    readText(readme).replace(GENERATED, () => captionOf(result, curves)),
  );
}

/** The image has its own background, so it is legible even if the page around it has the other color scheme. */
function renderImage(curves: readonly Curves[]): string {
  const width = curves.length * (WIDTH + MARGIN) + MARGIN;
  const height = TITLE_HEIGHT + HEIGHT + LEGEND_HEIGHT;
  const panels = curves.map(
    ({ layout, chart }, i) =>
      html`<g transform="translate(${MARGIN + i * (WIDTH + MARGIN)} ${TITLE_HEIGHT})">
        <text class="title" x="2" y="-8">${layout}</text>
        <svg width="${WIDTH}" height="${HEIGHT}">${chart}</svg>
      </g>`,
  );
  const labels = Object.values(SETTINGS).map(({ label }) => label);
  const left = (width - labels.length * LEGEND_STEP) / 2 + MARGIN;
  const legend = labels.map(
    (label, i) =>
      html`<g class="s${i}" transform="translate(${left + i * LEGEND_STEP} ${height - 18})">
        <path class="line" d="M0 0H40" />
        ${renderMarker(i, 20, 0)}
        <text x="46" y="4">${label}</text>
      </g>`,
  );
  const image = html`<svg
    xmlns="http://www.w3.org/2000/svg"
    width="${width}"
    height="${height}"
    viewBox="0 0 ${width} ${height}"
  >
    <style>${CHART_STYLE}</style>
    <rect class="card" width="${width}" height="${height}" rx="8" />
    ${panels} ${legend}
  </svg>`;
  return `${image.text.replace(/\s+/g, ' ')}\n`;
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
