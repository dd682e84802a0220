/**
 * Checks that the bench commands reject bad input with a one-line message that names it, and that pgbench's summary is
 * parsed.
 */
import fs from 'node:fs';
import os from 'node:os';
import path from 'node:path';
import { afterAll, describe, expect, it } from 'vitest';
import { WORKLOADS } from '../../../bench/workloads/catalog.ts';
import { failuresIn } from '../../../bench/workloads/pgbench-program.ts';
import { runBenchScript } from '../../support/command-line.ts';

const dir = fs.mkdtempSync(path.join(os.tmpdir(), 'quorate-bench-test-'));
afterAll(() => fs.rmSync(dir, { recursive: true }));

async function refusalOf(...args: string[]): Promise<string> {
  const message = await runBenchScript(...args).then(
    () => 'accepted',
    (error: unknown) => (error as Error).message,
  );
  expect(message).not.toContain('\n');
  return message;
}

describe('quorate bench', () => {
  it('rejects unknown commands, workloads and options', async () => {
    expect(await refusalOf('sprint')).toContain("unknown command or benchmark target 'sprint'");
    expect(await refusalOf('run')).toContain("missing required argument 'workload'");
    expect(await refusalOf('run', 'nothing')).toContain('unknown workload "nothing"');
    expect(await refusalOf('run', 'point-read', '--hot', '3')).toContain("unknown option '--hot'");
    expect(await refusalOf('list', '--all')).toContain("unknown option '--all'");
    expect(await refusalOf('toString')).toContain('unknown command');
  });

  it('finds the workload after its parameters, which is where --config puts them', async () => {
    expect(await refusalOf('run', '--cross=101', 'bank')).toContain('--cross takes');
  });

  it('rejects out-of-range values before starting anything', async () => {
    expect(await refusalOf('run', 'bank', '--cross', '101')).toContain(
      '--cross takes a whole number from 0 to 100, not "101"',
    );
    expect(await refusalOf('run', 'bank', '--cross', '')).toContain('not ""');
    expect(await refusalOf('run', 'bank', '--clients', '0')).toContain('--clients takes');
    expect(await refusalOf('run', 'bank', '--trips', 'two')).toBe('--trips takes each or one');
    expect(await refusalOf('run', 'bank', '--set', 'x')).toContain('NAME=VALUE');
    expect(await refusalOf('run', 'bank', '--clinets', '1')).toContain('(did you mean --clients?)');
    expect(await refusalOf('run', 'bank', '--corss', '1')).toContain('(did you mean --cross?)');
    expect(await refusalOf('lsit')).toContain('(did you mean list?)');
    const both = ['--cluster', dir, '--url', '127.0.0.1:1'];
    expect(await refusalOf('run', 'bank', ...both)).toContain('not both');
    expect(await refusalOf('run', 'bank', '--cluster', dir)).toContain(
      'does not contain a cluster',
    );
    expect(await refusalOf('run', 'bank', '--url', 'nowhere')).toContain('not HOST:PORT');
    const uneven = ['--url', '127.0.0.1:1,127.0.0.1:2', '--http', '127.0.0.1:3'];
    expect(await refusalOf('run', 'bank', ...uneven)).toContain('the same number of addresses');
  });

  it('refuses to compare files that are not benchmark results', async () => {
    const file = path.join(dir, 'a.json');
    expect(await refusalOf('compare', file)).toContain("missing required argument 'b'");
    expect(await refusalOf('compare', file, file)).toContain('cannot read');
    fs.writeFileSync(file, '{');
    expect(await refusalOf('compare', file, file)).toContain('is not JSON');
    fs.writeFileSync(file, 'null');
    expect(await refusalOf('compare', file, file)).toContain('is not a result');
    fs.writeFileSync(file, '{"format":"quorate-bench/1","measurements":[]}');
    expect(await refusalOf('compare', file, file)).toContain(
      'has the format quorate-bench/1, but this version reads only quorate-bench/2: run the benchmark again',
    );
    fs.writeFileSync(file, '{"format":"quorate-bars/1","bars":[]}');
    expect(await refusalOf('compare', file, file)).toContain('is not a result');
  });

  it('has unique workload names, valid defaults, and no parameter that clashes with a driver flag', () => {
    const names = WORKLOADS.map(({ name }) => name);
    expect(new Set(names).size).toBe(names.length);
    for (const { parameters } of WORKLOADS) {
      for (const [flag, parameter] of Object.entries(parameters)) {
        expect(['clients', 'seconds', 'warmup', 'rate', 'out', 'set']).not.toContain(flag);
        if (parameter.range) expect(parameter.default).toBeGreaterThanOrEqual(parameter.range[0]);
      }
    }
  });
});

describe("pgbench's summary", () => {
  it('is parsed, including its failure counts', () => {
    const text = [
      'pgbench: error: client 3 aborted in command 5 (SQL) of script 0; ERROR:  gone',
      'number of transactions actually processed: 2000',
      'number of failed transactions: 5 (0.249%)',
      'number of serialization failures: 3 (0.150%)',
      'number of deadlock failures: 2 (0.100%)',
      'latency average = 1.0 ms',
      'tps = 1000.5 (without initial connection time)',
    ].join('\n');
    expect(failuresIn(text)).toEqual({ '40001': 3, '40P01': 2, aborted: 1 });
    expect(failuresIn(`${text}\n${text}`)).toEqual({ '40001': 6, '40P01': 4, aborted: 2 });
  });
});
