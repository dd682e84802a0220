/** Tests parsing the output of other benchmark tools, and the distribution of clients. */
import { describe, expect, it } from 'vitest';
import { onEachNode, parsePgbench, sumOutcomes } from '../../../bench/peers/pgbench.ts';
import { findProgram, runProgram } from '../../../bench/peers/programs.ts';
import { parseSysbench } from '../../../bench/targets/sysbench-targets.ts';

describe('the output of external tools', () => {
  it('pgbench: parses the rate and the counts', () => {
    const output = [
      'pgbench (15.18 (Debian 15.18-0+deb12u1))',
      'number of transactions actually processed: 1234',
      'number of failed transactions: 17 (1.359%)',
      'latency average = 12.3 ms',
      'initial connection time = 9.1 ms',
      'tps = 411.333333 (without initial connection time)',
    ].join('\n');
    expect(parsePgbench(output)).toEqual({ throughput: 411.333333, failed: 17, succeeded: 1234 });
    expect(() => parsePgbench('Run was aborted')).toThrow(
      'pgbench did not report a transaction rate',
    );
  });

  it('sysbench: parses the rate and the ignored error count', () => {
    const output = [
      '    transactions:                        104    (34.61 per sec.)',
      '    queries:                             6264   (2084.62 per sec.)',
      '    ignored errors:                      210    (69.89 per sec.)',
    ].join('\n');
    expect(parseSysbench(output)).toEqual({ throughput: 34.61, succeeded: 104, failed: 210 });
    expect(() => parseSysbench('FATAL: ...')).toThrow('sysbench did not report a transaction rate');
  });

  it('of several processes is summed', () => {
    const parts = [
      { throughput: 10, succeeded: 4, failed: 1 },
      { throughput: 5, succeeded: 3, failed: 2 },
    ];
    expect(sumOutcomes(parts)).toEqual({ throughput: 15, succeeded: 7, failed: 3 });
  });
});

describe('clients', () => {
  it('are distributed evenly, with the remainder on the first nodes', async () => {
    const shares = (clients: number, nodes: number) =>
      onEachNode(Array.from({ length: nodes }), clients, (_, count) => Promise.resolve(count));
    expect(await shares(16, 3)).toEqual([6, 5, 5]);
    expect(await shares(64, 1)).toEqual([64]);
    expect(await shares(1, 3)).toEqual([1]);
  });

  it('are numbered across the nodes', async () => {
    const firsts = onEachNode([1, 2, 3], 16, (_node, _count, first) => Promise.resolve(first));
    expect(await firsts).toEqual([0, 6, 11]);
  });
});

describe('programs', () => {
  it('are looked up on PATH, and a missing one returns undefined', () => {
    expect(findProgram('sh')).toMatch(/\/sh$/);
    expect(findProgram('no-such-program')).toBeUndefined();
  });

  it('that fail are reported with their output', async () => {
    const fail = ['-c', 'echo all is lost; exit 3'];
    await expect(runProgram('/bin/sh', fail)).rejects.toThrow('sh failed: all is lost');
    await expect(runProgram('/no/such/file', [])).rejects.toThrow('ENOENT');
  });
});
