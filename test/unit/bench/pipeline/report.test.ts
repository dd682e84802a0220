/** Checks that the ablation report is complete, self-contained and consistent with its JSON. */
import { describe, expect, it } from 'vitest';
import type { Measurement } from '../../../../bench/driver/result.ts';
import { tag } from '../../../../bench/pipeline/html.ts';
import { chartOf, renderReport } from '../../../../bench/pipeline/report.ts';
import { environmentsOf } from '../../../../bench/pipeline/summary.ts';
import { SWEEPS, planCells } from '../../../../bench/pipeline/sweeps.ts';
import { detailTable } from '../../../../bench/pipeline/tables.ts';
import { measurementOf, runOf } from './fixture.ts';

function everything(): string {
  const cells = planCells(undefined, false).flatMap((group) => group.cells);
  return renderReport(runOf(cells.map((cell) => measurementOf({ cell }))));
}

/** Returns the names of HTML elements that are not properly closed. */
function unbalanced(page: string): string[] {
  const withoutStyle = page.replace(/<style>[\s\S]*?<\/style>/, '').replace(/^<!doctype html>/, '');
  const open: string[] = [];
  const wrong: string[] = [];
  for (const [, end, name = '', rest = ''] of withoutStyle.matchAll(/<(\/?)([a-z]\w*)([^>]*)>/g)) {
    if (rest.endsWith('/') || name === 'meta') continue;
    if (end === '') open.push(name);
    else if (open.pop() !== name) wrong.push(name);
  }
  return [...wrong, ...open];
}

describe('the report', () => {
  it('is one well-formed page with every sweep', () => {
    const page = everything();
    expect(page.trimStart().startsWith('<!doctype html>')).toBe(true);
    expect(unbalanced(page)).toEqual([]);
    for (const { title } of SWEEPS) expect(page).toContain(title);
    expect(page).not.toMatch(/NaN|undefined|Infinity|\[object/);
  });

  it('is self-contained, and fits a phone screen', () => {
    const page = everything();
    expect(page).not.toMatch(/https?:|\/\/|@import|url\(|<script|<link|src=|<img/);
    expect(page).toContain('name="viewport" content="width=device-width, initial-scale=1"');
    expect(page).toContain('prefers-color-scheme: dark');
  });

  it('states the machine, time, version and command of the run', () => {
    const page = everything();
    for (const text of ['2026-01-02 03:04:05 UTC', '2 × A CPU, 8.0 GiB', 'Node v26.0.0']) {
      expect(page).toContain(text);
    }
    expect(page).toContain('1.2.3, commit 0123456789ab, with uncommitted changes');
    expect(page).toContain('quorate bench pipeline');
  });

  it('escapes HTML in its input', () => {
    const command = ['bench', '<script>alert("1")</script>', "'&"];
    const machine = { ...runOf([]).machine, cpuModel: '<i>' };
    const page = renderReport(
      runOf([measurementOf({ violations: ['<u>'] })], { command, machine }),
    );
    expect(page).toContain("&#60;script&#62;alert(&#34;1&#34;)&#60;/script&#62; '&#38;");
    expect(page).not.toMatch(/<(script|i|u)>/);
    expect(page).toContain('<li>&#60;u&#62;</li>');
  });

  it('says so when there are no measurements', () => {
    expect(renderReport(runOf([]))).toContain('no measurements');
  });
});

describe('the summary', () => {
  const summarize = (runs: readonly Measurement[]) => environmentsOf(runOf(runs))[0]!.summaries;
  /** The second point of the first line has the given runs. */
  const summaryOf = (made: readonly Parameters<typeof measurementOf>[0][]) =>
    summarize([{ cell: { clients: 1 } }, ...made].map(measurementOf))[0]!;

  it('takes medians and ranges of repetitions', () => {
    const summary = summaryOf([
      { repetition: 1, throughput: 100, p50: 9000 },
      { repetition: 2, throughput: 300, p50: 1000 },
      { repetition: 3, throughput: 200, p50: 2000 },
    ]);
    const charts = [chartOf(summary), chartOf(summary, 'p50'), chartOf(summary, 'p99')];
    expect(charts.map(({ lines }) => lines[0]?.points[1])).toMatchObject([
      { y: 200, min: 100, max: 300 },
      { y: 2, min: 1, max: 9 },
      { y: 4 },
    ]);
  });

  it('derives per-operation metrics from the counters of all nodes', () => {
    const raft = { raftAppends: 10, raftAppendEntries: 40, raftInflightSum: 25 };
    const counters = { ...raft, raftAppendBytes: 8000, logSyncs: 100, logEntries: 250 };
    const [header, , row] = detailTable(summaryOf([{ throughput: 100, counters }]));
    expect(Object.fromEntries(header!.map((name, i) => [name, row![i]]))).toMatchObject({
      'entries per append': '4',
      'appends in flight': '2.5',
      'bytes per entry': '200',
      'entries per sync': '2.5',
      'syncs per transaction': '1',
      'CPU ms per transaction': '10',
      'cores busy': '1.5',
    });
  });

  it('counts statements, not Syncs', () => {
    const made = [1, 8].map((pipeline) => measurementOf({ cell: { pipeline, clients: 16 } }));
    const { lines } = chartOf(summarize(made)[0]!);
    expect(lines[0]?.points.map(({ y }) => y)).toEqual([1000, 8000]);
  });

  it('omits a sweep with fewer than two points, and cells with no successful operation', () => {
    const [one, two] = [1, 64].map((each) => measurementOf({ cell: { clients: each } }));
    expect(summarize([one!])).toEqual([]);
    expect(summarize([one!, { ...two!, operations: 0 }])).toEqual([]);
    expect(summarize([one!, two!])).toHaveLength(1);
  });
});

it('an element escapes texts and attributes, and keeps markup', () => {
  const rows = ['<a>', 'b'].map((title) => tag('i', { title }, '&'));
  expect(tag('b', {}, rows).text).toBe(
    '<b><i title="&#60;a&#62;">&#38;</i><i title="b">&#38;</i></b>',
  );
});
