/** Tests the benchmarks' flags for latency, and that they are refused where one side would not get the delays. */
import { describe, expect, it } from 'vitest';
import { describeLatency, latencyOf } from '../../../bench/driver/latency.ts';
import { Runner } from '../../../bench/runner.ts';
import { BENCH } from '../../../src/bin/cli/bench-commands.ts';
import { runBenchScript } from '../../support/command-line.ts';

describe('the latency of a benchmark', () => {
  it('comes from the profile, unless a flag overrides it', () => {
    expect(latencyOf({})).toBeUndefined();
    expect(latencyOf({ rtt: '0' })).toBeUndefined();
    expect(latencyOf({ rtt: '0.25ms' })).toEqual({ rttMs: 0.25, syncDelayMs: 0 });
    expect(latencyOf({ profile: 'regions', 'sync-delay': '0' })).toEqual({
      rttMs: 60,
      syncDelayMs: 0,
    });
    expect(describeLatency(latencyOf({ profile: 'zones' }))).toBe(
      '2 ms added to each round trip and 1 ms to each sync (three zones)',
    );
  });

  it.each(['rack', 'zones', 'regions'])('of the profile %s is the one in the help', (profile) => {
    const latency = latencyOf({ profile });
    const [, title] = /\((.*)\)/.exec(describeLatency(latency)) ?? [];
    const run = BENCH.subcommands?.find(({ name }) => name === 'run');
    expect(run?.flags?.['profile']?.description).toContain(
      `${title} (${latency?.rttMs} and ${latency?.syncDelayMs})`,
    );
  });

  it.each([
    ['run point-write --rtt fast', '--rtt takes milliseconds from 0 to 400'],
    ['run point-write --sync-delay 401', '--sync-delay takes milliseconds from 0 to 400'],
    ['queue --profile moon', 'unknown profile "moon"; use one of: rack, zones, regions'],
    ['run point-write --rtt 1 --data /nowhere', 'cannot delay a running server'],
    ['no-retry --profile rack', 'cannot delay PostgreSQL: add --quorate-only'],
    ['no-retry --rtt 1 --simulate 1', 'cannot delay a running or simulated cluster'],
    ['compare-peers --rtt 1 --only transfers,tpcc', 'cannot delay the other side of tpcc'],
    ['compare-peers --rtt 1 --only upsert-etcd', 'cannot delay the other side of upsert-etcd'],
    ['compare-peers --rtt 1 --only one-client', 'cannot delay the other side of one-client'],
  ])('is refused in "bench %s"', async (line, message) => {
    await expect(runBenchScript(...line.split(' '))).rejects.toThrow(message);
  });

  it('keeps a peer from starting, also for a variant', async () => {
    const ports = { 'sql-port': 1, 'http-port': 1, 'peer-port': 1 };
    const owner = new Runner({ ...ports, rtt: '1' });
    const runner = owner.of({ nodes: 6 });
    await expect(runner.postgres()).rejects.toThrow('cannot delay PostgreSQL');
    expect(() => runner.etcd()).toThrow('cannot delay etcd');
    await owner.stop();
  });
});
