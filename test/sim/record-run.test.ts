/**
 * Tests recording a simulation as a replay. Recording must not change the run, and a violation must appear at the step
 * where it happened.
 */
import { describe, expect, it } from 'vitest';
import { packReplay, unpackReplay } from '../../src/app/console/packed-replay.ts';
import { recordRun, thinned } from '../../src/app/sim/replay/record-run.ts';
import type { SimulationOptions } from '../../src/app/sim/simulation.ts';
import { simulate } from '../../src/app/sim/simulation.ts';
import type { Workload } from '../../src/app/sim/workload.ts';
import { WORKLOADS } from '../../src/app/sim/workloads/index.ts';

async function recorded(options: () => SimulationOptions) {
  const first = await simulate(options());
  const { replay, report } = await recordRun(options(), first);
  expect(report).toEqual(first);
  return { replay, report };
}

const SMALL = { seed: 3, nodes: 3, minutes: 0.02, thinkMs: 1000, faults: [] };

/** Returns a workload with one client that only runs `step`. */
function only(step: Workload['step']): Workload[] {
  return [{ name: 'own', clients: 1, setUp: () => Promise.resolve(), step }];
}

describe('a recorded run', () => {
  it('matches the unrecorded run, has its faults as steps, and can be shrunk to a size limit', async () => {
    const { replay, report } = await recorded(() => ({
      ...SMALL,
      minutes: 0.05,
      workloads: [{ ...WORKLOADS['bank']!(), clients: 2 }],
      faults: ['crash', 'isolation', 'pause', 'split'],
    }));
    const { steps } = replay;
    expect(report.failure).toBeUndefined();
    const faults = steps.filter(({ mark }) => mark === 'fault');
    expect(faults.length).toBeGreaterThan(1);
    expect(faults.map(({ caption }) => caption.slice(1, -1))).toEqual(
      report.story.map((line) => line.replace(/^.*? s: ./, '')),
    );
    for (const { caption, picture: snapshot } of faults) {
      const [, id, what = ''] =
        /^Node (\d) (is killed|is paused|is partitioned)/.exec(caption) ?? [];
      const state = snapshot.nodes.find((node) => `${node.id}` === id)?.state;
      if (what === 'is killed') expect(state).toBe('down');
      if (what === 'is paused') expect(state).not.toBe('up');
      if (what === 'is partitioned') expect(snapshot.cuts.flat()).toContain(Number(id));
    }
    const times = steps.map(({ atMs }) => atMs!);
    expect(times).toEqual(times.toSorted((a, b) => a - b));
    expect(steps.at(-1)?.picture.details.map(({ name }) => name)).toContain('accounts');

    const text = JSON.stringify(packReplay(replay));
    expect(JSON.stringify(unpackReplay(JSON.parse(text)))).toBe(JSON.stringify(replay));
    expect(text.length).toBeLessThan(JSON.stringify(replay).length / 4);
    const smaller = thinned(replay, text.length * 0.8);
    expect(JSON.stringify(packReplay(smaller)).length).toBeLessThanOrEqual(text.length * 0.8);
    expect(smaller.steps.filter(({ mark }) => mark === 'fault')).toEqual(faults);
  });

  it("ends at a workload's failure, showing the result that caused it", async () => {
    const workloads = only(async (client, { fail, pause }) => {
      await pause(300);
      fail(`got ${(await client.query('SELECT 6 * 7')).join()}`);
    });
    const { replay, report } = await recorded(() => ({ ...SMALL, workloads }));
    const last = replay.steps.at(-1)!;
    expect(last).toMatchObject({ mark: 'violation', atMs: Math.round(report.failedAtMs!) });
    expect(last.caption).toMatch(/^A check failed: got 42\. .* client 1 at node \d returned 42\.$/);
    expect(replay.violation).toBe('got 42');
  });

  it('ends with the last transaction of an anomaly, and shows each begin and end', async () => {
    const staleRead = (): Workload[] => {
      const history: { isDone?: true } = {};
      return only(async (client, context) => {
        if (history.isDone) return;
        history.isDone = true;
        for (const op of [
          ['w', 'x', 1],
          ['r', 'x', null],
        ] as const) {
          await context.history.run([op], async () => {
            await client.query('SELECT pg_sleep(0.1)');
            return { kind: 'ok', value: [op] };
          });
          await context.pause(10);
        }
      });
    };
    const { replay, report } = await recorded(() => ({ ...SMALL, workloads: staleRead() }));
    const marked = replay.steps.filter(({ mark }) => mark !== undefined);
    expect(
      marked.map(({ mark, caption }) => `${mark} ${caption.replace(/node \d/, 'node n')}`),
    ).toEqual([
      'evidence T0 (client 1 at node n) begins: write 1 to x.',
      'evidence T0 (client 1 at node n) ends: write 1 to x; committed.',
      'evidence T1 (client 1 at node n) begins: read x.',
      'violation T1 (client 1 at node n) ends: read x = null; committed. No strictly serializable order explains these transactions.',
    ]);
    expect(replay.steps.at(-1)).toBe(marked.at(-1));
    expect(replay.steps.at(-1)?.atMs).toBe(Math.round(report.suspects[1]!.completedAt / 1000));
  });
});
