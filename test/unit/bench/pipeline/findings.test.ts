/** Tests that the report's verdicts and the README's chart follow from the measured numbers. */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { SaxesParser } from 'saxes';
import { afterAll, describe, expect, it } from 'vitest';
import type { Measurement } from '../../../../bench/driver/result.ts';
import { curvesOf } from '../../../../bench/pipeline/curves.ts';
import { mainFindings } from '../../../../bench/pipeline/findings.ts';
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

function pipeliningVerdict(on: readonly number[][], off: readonly number[]): string | undefined {
  const measured = [
    ...on.flatMap((rates) => line({}, rates)),
    ...line(SETTINGS.batching.cell, off),
  ];
  return mainFindings(curvesOf(runOf(measured))[0]!.summary)[0];
}

describe('a verdict', () => {
  it('names the load from which a technique pays, and its largest effect', () => {
    expect(pipeliningVerdict([[10, 42, 200, 640]], [10, 40, 100, 400])).toBe(
      'Pipelining pays from 16 clients on. With 16 clients, it raises throughput from 100 to 200 transactions per ' +
        'second, at a median latency of 80 ms instead of 160 ms.',
    );
  });

  it('says where it stops paying, and where it costs', () => {
    expect(pipeliningVerdict([[10, 60, 130, 300]], [10, 40, 100, 400])).toMatch(
      /^Pipelining pays with 4 or 16 clients\. .* It lowers throughput by up to 25 % with 64 clients\.$/,
    );
  });

  it('claims nothing for a difference of a few operations', () => {
    expect(pipeliningVerdict([[2, 8]], [1, 5])).toContain('makes no clear difference');
  });

  it('claims nothing for a small difference, or one within the range of the repetitions', () => {
    const none = 'Pipelining makes no clear difference with 1 or 4 clients.';
    expect(pipeliningVerdict([[11, 44]], [10, 40])).toBe(none);
    expect(
      pipeliningVerdict(
        [
          [10, 39],
          [10, 80],
          [10, 90],
        ],
        [10, 40],
      ),
    ).toBe(none);
  });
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
  const result = runOf([...layout({}), ...layout(ACROSS)], { settings });

  it('is a well-formed image with a caption, and regenerating it changes nothing', () => {
    updateReadme(readme, result);
    const text = fs.readFileSync(readme, 'utf8');
    expect(text).toContain('](docs/pipeline.svg)');
    expect(text.replace(/\s+/g, ' ')).toMatch(
      /60 ms added .* \(three regions\).*\*\*Across ranges\.\*\* Batching pays .* from 13\.3 to 40 transactions/,
    );
    const image = fs.readFileSync(path.join(dir, 'docs/pipeline.svg'), 'utf8');
    new SaxesParser().write(image).close();
    expect(image).not.toMatch(/NaN|undefined|Infinity/);
    updateReadme(readme, result);
    expect(fs.readFileSync(readme, 'utf8')).toBe(text);
  });

  it('is not generated from a partial result, or after a failed check', () => {
    expect(() => updateReadme(readme, runOf(layout({})))).toThrow('needs the whole sweeps');
    const failed = [...result.measurements, measurementOf({ violations: ['lost'] })];
    expect(() => updateReadme(readme, runOf(failed))).toThrow('a data check failed');
  });

  it('has a report that states the real delays', () => {
    const counters = { delayedFrames: 10, delayedFrameMs: 305, delayedSyncs: 4, delayedSyncMs: 5 };
    const measured = [measurementOf({ counters })];
    expect(renderReport(runOf(measured, { settings }))).toContain('61 and 1.25 ms with 64 clients');
  });
});
