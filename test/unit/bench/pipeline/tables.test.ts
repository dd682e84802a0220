/** Tests that the report's tables and the README's chart follow from the measured numbers. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { SaxesParser } from 'saxes';
import { afterAll, describe, expect, it } from 'vitest';
import type { Measurement } from '../../../../bench/driver/result.ts';
import { environmentsOf } from '../../../../bench/pipeline/summary.ts';
import { checkTable, formatResult, rateTable } from '../../../../bench/pipeline/tables.ts';
import { updateReadme } from '../../../../bench/pipeline/readme-chart.ts';
import { renderReport } from '../../../../bench/pipeline/report.ts';
import type { Cell } from '../../../../bench/pipeline/sweeps.ts';
import { DEFAULT_CELL, SETTINGS, warmUpSecondsOf } from '../../../../bench/pipeline/sweeps.ts';
import { ROOT } from '../../../support/project-root.ts';
import { measurementOf, runOf } from './fixture.ts';

const ACROSS = { ranges: 6, pipeline: 2 };

/** Returns measurements of a closed loop with these rates for 1, 4, 16 and 64 clients. */
function line(cell: Partial<Cell>, rates: readonly number[]): Measurement[] {
  return rates.map((throughput, i) => {
    const clients = 4 ** i;
    return measurementOf({
      cell: { ...cell, clients },
      throughput,
      p50: (clients / throughput) * 1e6,
    });
  });
}

function under(rtt: number, target: string, measured: Measurement[]): Measurement[] {
  return measured.map((each) => ({
    ...each,
    target,
    parameters: { ...each.parameters, rtt, 'sync-delay': 1 },
  }));
}

it('a gain compares the defaults with the setting that lacks the technique', () => {
  const result = runOf([
    ...line({}, [10, 60]),
    ...line(SETTINGS.batching.cell, [20, 40]),
    ...line(SETTINGS.pipelining.cell, [5]),
    ...line(SETTINGS.neither.cell, [4]),
  ]);
  expect(rateTable(environmentsOf(result)[0]!.summaries[0]!).slice(1)).toEqual([
    ['1', '10', '20', '5', '4', '2.50×', '2.00×', '0.50×'],
    ['4', '60', '40', '–', '–', '–', '–', '1.50×'],
  ]);
});

it('simulated points are labeled, and never mixed with real ones or with other latencies', () => {
  const result = runOf([
    ...under(2, 'simulated', line({}, [200, 800])),
    ...under(60, 'simulated', line({}, [16, 64])),
    ...under(60, 'quorate', line({}, [12])),
  ]);
  const rates = environmentsOf(result).map(({ summaries }) => rateTable(summaries[0]!)[1]?.[1]);
  expect(rates).toEqual(['200', '16']);
  expect(checkTable(result)?.map((row) => row.slice(-4, -1))).toEqual([
    ['simulated', 'real', 'ratio'],
    ['16', '12', '0.75×'],
  ]);
  for (const text of [formatResult(result), renderReport(result)])
    expect(text).toMatch(/Simulated machines, with 60 ms[^]*simulated transactions per second/);
  expect(renderReport(runOf(line({}, [1, 2])))).not.toMatch(/simulat/i);
});

it('a saturated setting gets a longer warm-up, and then no more clients', () => {
  const cell = { ...DEFAULT_CELL, clients: 64 };
  const after = (throughput: number) => warmUpSecondsOf(cell, { clients: 16, throughput });
  expect([after(1000), after(16), after(8), after(0)]).toEqual([1.5, 4, undefined, undefined]);
});

describe('the published chart', () => {
  const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-report-'));
  afterAll(() => fs.rmSync(dir, { recursive: true }));
  const readme = path.join(dir, 'README.md');
  fs.copyFileSync(path.join(ROOT, 'README.md'), readme);
  const layout = (cell: Partial<Cell>): Measurement[] =>
    Object.values(SETTINGS).flatMap((each, i) =>
      line({ ...each.cell, ...cell }, [10, 40 / (i + 1)]),
    );
  const settings = { nodes: 3, rtt: 60, 'sync-delay': 1 };
  const result = runOf(under(60, 'quorate', [...layout({}), ...layout(ACROSS)]), { settings });

  it('is a well-formed image with a caption, and regenerating it changes nothing', () => {
    updateReadme(readme, result);
    const text = fs.readFileSync(readme, 'utf8');
    expect(text).toContain('](docs/pipeline.svg)');
    expect(text.replace(/\s+/g, ' ')).toMatch(
      /60 ms added .* \(three regions\).*\*\*Across ranges\.\*\* Both .* by 1\.00 to 4\.00\..* by 1\.00 to 3\.00, and pipelining by 1\.00 to 2\.00/,
    );
    const image = fs.readFileSync(path.join(dir, 'docs/pipeline.svg'), 'utf8');
    new SaxesParser().write(image).close();
    expect(image).not.toMatch(/NaN|undefined|Infinity/);
    updateReadme(readme, result);
    expect(fs.readFileSync(readme, 'utf8')).toBe(text);
  });

  it('is not generated from a partial result, or after a failed check', () => {
    expect(() => updateReadme(readme, runOf(layout({})))).toThrow('needs the whole sweeps');
    const failed = [
      ...result.measurements,
      ...under(60, 'quorate', [measurementOf({ violations: ['lost'] })]),
    ];
    expect(() => updateReadme(readme, runOf(failed))).toThrow('a data check failed');
  });

  it('has a report that states the real delays', () => {
    const counters = { delayedFrames: 10, delayedFrameMs: 305, delayedSyncs: 4, delayedSyncMs: 5 };
    const measured = under(60, 'quorate', [measurementOf({ counters })]);
    expect(renderReport(runOf(measured, { settings }))).toContain(
      '61 ms per round trip and 1.25 ms per sync',
    );
  });
});
